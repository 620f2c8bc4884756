"""Failures that a recording does not count by itself, such as spans with ``status=500``.

- `cautions`: finds the fields that contradict the recorded outcomes, and suggests a declaration.
- `declaring`: implements that declaration, `Recording.with_failures`.
- `imported`: does so for imported calls.
"""
