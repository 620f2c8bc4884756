"""Reads the data and the arguments that users pass to the functions of `analytics`.

Start with `frames`.

- `rows`, `selection`: the rows that a recording stands for, and the keywords that filter them.
- `runs`, `repeats`: several runs in one call.
- `arguments`, `calendar_windows`: check arguments, and place the windows of dated data.
- `unparsed_columns`: notices columns that `read_csv` left as text.
"""
