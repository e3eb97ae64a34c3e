"""Turn the records of trials into screens, tables, scores, and the files of `--report DIR`.

Of these files, `results.json` contains all trials, and is valid JSON at every moment, so a run that is
interrupted or killed keeps the trials that have ended. Its schema, version 2:

    {"schema": 2,
     "solution": the value of --raft,   "seed": of the first trial,     "trials_asked": for each test,
     "mode": "real", "virtual" or "isolated",                           "race": whether --race was given,
     "started": UTC, ISO 8601,          "versions": {"python", "platform", "pytest", "raft-lab"},
     "trials": [one object per line, with the fields of labrun.record.Record]}

`records.jsonl` contains the same trials, one per line, for labgrade.

For each kind of failure, the first MOST_LOGS have a log, and the first MOST_JOURNALS in each process a journal:

    logs/TEST-seedS.log        everything that pytest shows of the failure, shortened to LONGEST_LOG characters
    logs/TEST-seedS.jsonl      the journal (schema: labwatch.journal)
    logs/TEST-seedS.txt        the journal as text with a column for each server
    pictures/TEST-seedS.html   the journal as a picture
"""
