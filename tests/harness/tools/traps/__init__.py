"""Plant each trap of the assignments in correct solutions, and see whether the lab finds it.

trap              the records: a planted mistake, and a trap without a harm that a run can show
lab2, lab3, lab4  the mistakes and designs of each lab
finding           run one test or fixed scenario on a solution
"""
