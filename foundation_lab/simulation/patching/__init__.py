"""Temporary changes to the interpreter, above all to the clocks of `time` and `datetime`.

Start with `dispatch`, which decides for each call whether it reads the real clock or one of the
`time_functions`. Event loops use it for their coroutines, and `virtual_runtime` for all code.
`patches` undoes each change, and `originals` keeps the real functions. `anyio_workers` keeps a
library's real threads out of virtual time.
"""
