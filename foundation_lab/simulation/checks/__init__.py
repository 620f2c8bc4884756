"""Checks for mistakes in a model.

Start with `end_of_run`. Every simulation has an `Ending`, which is concluded in the same way by
scenarios, model functions and the `sim` fixture.

- `model_call`: concludes it for functions that run a simulation themselves.
- `plausibility`: finds likely mistakes that are not defects, such as a fault after the end.
- `mistakes`: adds hints to the exceptions that common mistakes cause.
- `foreign`: finds components of another simulation, such as that of an earlier notebook cell.
- `load_limit`, `overrides`: refuse an absurd arrival rate, and warn about ignored overrides.
- `finished_runs`: frees the memory of simulations that are no longer used.

Four modules detect work that never starts, such as a call without ``yield from``:

- `user_code`: collects the functions of a model.
- `unused_results`: finds the calls in their bytecode that could never be started.
- `unstarted_calls`: confirms at run time that such a call was made.
- `uncalled_functions`: finds a function that is returned instead of called.
"""
