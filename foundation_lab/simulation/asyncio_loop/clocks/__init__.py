"""The virtual clock that `time` and `datetime` show, to coroutines and in `virtual_time`.

Start with `clock`. It takes its first readings from `start_times`, which asks `kept_times` whether
to continue from earlier simulations. `real_threads` keeps the threads of an application on it.
A simulation without coroutines imports none of these.
"""
