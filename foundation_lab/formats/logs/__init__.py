"""Logs of servers and load tests. Each reader makes tables for `call_tables.read_call_table`.

Start with `text_logs`, which reads lines in a format: the user's, which `layouts` compiles, or one
of `line_formats`. `structured_logs` reads JSON and logfmt, and `plain_logs` plain text.
"""
