"""`--hunt`: search for a short scenario that breaks a solution, and print it as a lab test.

A scenario is test code. A *written* scenario is a function that tests one rule. A *walk* is a list of lines that the
lab's generator has drawn. Each runs in its own simulated world, under the lab's checks and the paper's rules.

    written    written scenarios, their subjects and their sweeps
    walks      what a lab's generator provides, and how it makes lines
    activity   the solution's lines and kinds of messages, at which walks aim their faults
    plan       the written scenarios and the generator of one part (`HuntTools.hunts`)
    bodies     the code that each kind of scenario runs in its world
    execute    run one scenario in one simulated world
    search     the hunt: run scenarios until one fails
    harm       lead a broken rule on to its harm
    shrink     make a failing walk shorter
    printing   print a scenario as a file with a lab test

`labrun.session.hunts.hunt_items` makes an item of pytest for each written scenario, and one for a part's walks.

**A seed is enough to repeat a scenario,** with the same solution and version. No scenario depends on an earlier one,
and each has a seed with which a hunt begins with it (`Target.seed_for`). The clock decides only when a hunt stops.
"""
