"""Read tables of users: CSV and similar text, Parquet files, workbooks.

`files.read_table` detects the file format, and a `Table` returns its columns as numbers, times or
text. Unambiguous values are read. Ambiguous ones raise an error that names the option of
`ParseOptions` which resolves them.
"""

from foundation_lab.tables.parse_options import ParseOptions

__all__ = ["ParseOptions"]
