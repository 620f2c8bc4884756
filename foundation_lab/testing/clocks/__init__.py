"""Decides which clock a check waits on: virtual time, or the real time of an application.

- `run_until`: runs the simulation that is being watched.
- `application`: decides whether a check must also wait on another clock.
- `real_work`: lists the real threads, tasks and processes that could still emit events.
- `real_time`: timestamps their events in real time.
- `preexisting_threads`: keeps a test of a real application off the suite's virtual clock.
- `missed_events`: the reasons why a passing check may have missed events.
- `stopped_threads`: whether a check depends on a thread that ended with an earlier test.
- `queued_jobs`: whether a check ended before a worker took its job.
- `clock_polling`: rechecks a condition that time alone can make true.
- `crashes`: collects exceptions from background work.
"""
