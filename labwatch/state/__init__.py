"""Record the changes in the fields of a trial's servers, each with its time, thread and line.

The journal shows what the servers sent, but not why. A recording lets a report say which line set `votedFor`, or which
condition kept a line from running. Recording is slow, so an ordinary trial runs without it. A trial in virtual time can
be repeated exactly, so the lab repeats a failed one with a recording. Options such as --inspect record from the start.

    instrument         adds calls of hooks to the solution's syntax tree: after each possible change, at each condition
    recorder           has the hooks; it knows the servers, and adds the time, the thread and the line
    tracked_objects    mirrors all objects that a server's fields lead to, and finds what has changed in one of them
    inspection         reads an object without running its code
    critical_sections  finds the changes that a thread made while it held one lock
    visits, traces     number the calls and the rounds of loops, and note which statements have run in each
    recording, values  the result, and the copies of values in it

A hook does not say what has changed. It only names an object that may have changed, as after `log.append(entry)`. The
recorder looks the object up by its id, and ignores it unless a server's fields lead to it. Otherwise it compares the
object with its mirror, and stores each difference as a `Change` with a path from the server, such as `log[3].Term`. So
a change through a local variable or in a helper function is recorded like any other, and no hook copies a whole server.
The first changes of a server give each field its first value, so `fields_after` can rebuild the fields at any moment.

Invariants. The first three keep the recorded run equal to the run that failed:

- The instrumented code evaluates each expression once, in the original order. No hook switches threads or takes a lock
  of the world.
- No hook runs code of the solution, not even a property, `__eq__` or `__repr__`. Read its objects with an `Inspector`.
- The mirror forgets an object as soon as no field leads to it. Keeping it alive would delay its finalizer, which may
  switch threads.
- An internal error while comparing or copying ends the recording (`Recording.error`), and never reaches the solution.
- A Recording contains only copies of values, and these never change.

If a repetition still ends differently, the lab discards its recording, and says so.

Limits:

- Only trials in virtual time and in one process are recorded, so a grading has no recording.
- Only values that the fields of a server or client lead to are tracked, and not a module's or a closure's variables.
- No hook sees a change that a library makes. The recorder finds it later, without a line: when a condition reads the
  field, a server crashes, or the trial fails or ends.
- Locks, queues, very deep values and very large dicts are opaque (`inspection`). Of a long trial, the caller records
  only a window of time.
"""
