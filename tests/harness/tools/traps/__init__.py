"""Plant each trap of the assignments in correct solutions, and see whether the lab finds and explains it.

trap              the records: a planted mistake, and a trap without a harm that a run can show
lab2, lab3, lab4  the mistakes and designs of each lab
finding           run one test or written scenario in this process, for the project's tests
reports           run a student's command, and judge whether its last screen leads to the mistake
known_misses      the mistakes whose screens do not, each with its reason
"""
