"""Explain a failed trial, in stages. No module here knows a protocol.

    gather    examined_model    the trial's calls and servers, its evidence, and its recording (state_index)
    detect    finding           detector(model) yields Findings; see labwatch.detectors, and a lab's own folder
    link      detection         run the detectors, leave out consequences, and order the findings
              links             decide whether a finding may explain the failure
    choose    locate            a Finding's events and variables -> recorded changes, each with its line
              highlights        the lines that the report shows
              wording           a cause in words

labrun.explain has the function that calls these stages.

A likely cause states what was observed, with servers and times, and may go on with a question. A fact repeats what was
recorded, in the solution's own names, so it is true even if it was badly chosen:

    2.401 s  server 2  votedFor: 0 -> -1  in sendEntries (myraft.py:194)

Choosing facts and lines is guesswork. So a function that adds or filters some of them ends its docstring with
"Screen: NAME", a failure in tests/harness/screens whose report needs it. `bench_reports --without-each` counts what
each of these functions adds.
"""
