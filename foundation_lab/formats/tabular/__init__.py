"""Reads calls from tables. Logs and load test results are converted to tables first.

Start with `call_tables`.

- `row_outcomes`, `flags`: derive each row's outcome from its status and flags.
- `span_tables`: reads span attributes and links.
"""
