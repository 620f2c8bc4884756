"""Temporary patches to the interpreter, mainly to the clocks in `time` and `datetime`.

Start with `dispatch`, which decides for each call whether to read the real or the virtual clock.
Event loops use it for their coroutines, and `virtual_runtime` uses it for all code.

- `clock_function`: intercepts one function of `time`, and reports real sleeps.
- `time_functions`: the virtual replacements.
- `originals`: references to the real functions.
- `patches`: applies and reverts each patch.
- `anyio_workers`: keeps anyio's real worker threads out of virtual time.
"""
