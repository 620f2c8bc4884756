"""Virtual replacements of `time`, `datetime`, `threading` and event loops, for unmodified code.

Start with `virtual_time`. It installs the `patches` of three layers: `clocks`, `threads` that wait
on these clocks, and blocking `io` of these threads. `originals` keeps the real functions.
`hosts` runs programs on these layers that can crash.
"""
