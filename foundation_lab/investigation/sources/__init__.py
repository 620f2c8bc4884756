"""Evidence for a root cause, other than the ranking of calls.

Start with `logs`.

- `logs`, `metrics`: find the clues for a given period, and search for anomalous periods.
- `requests`: finds traffic increases, and the routes or versions affected.
- `freezes`: distinguishes a stalled service from one that was waiting for a callee.
"""
