"""Plant each trap of the assignments in correct solutions, and see whether the lab finds and explains it.

trap              the records: a planted mistake, and a trap without a harm that a run can show
lab2, lab3, lab4  the mistakes and designs of each lab
finding           run one test or fixed scenario on a solution
reports           get the last screen of a finding, and judge whether it leads to the mistake
known_misses      the mistakes whose screens do not, each with its reason
"""
