"""The user's code: which it is (`own_code`), what it does (`bytecode`), and its `tracebacks`."""
