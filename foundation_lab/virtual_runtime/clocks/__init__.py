"""The virtual clock that `time` and `datetime` read in coroutines and under `virtual_time`.

Start with `clock`. A simulation without coroutines imports none of these modules.

- `start_times`: chooses the clock's initial readings.
- `kept_times`: decides whether the clock must continue from an earlier simulation.
- `patched_time`, `alarms`: `time.sleep` and the timers of `signal` for virtual threads.
"""
