"""Manages the wall-clock time of a search: its budget, progress display and Ctrl-C handling.

Start with `budget`, which divides the available time among the tests.

- `pace`: decides when the runs in a test's turn must stop.
- `progress`: displays progress.
- `workers`: support for pytest-xdist.
"""
