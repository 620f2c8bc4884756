"""Event storage: in-memory columns, Parquet files, and the digest of their contents.

Start with `tables` and `columns`.

- `parquet_folder`: the on-disk format.
- `checkpoints`: stores a growing recording so that it loads after a crash.
- `parts`: one interface to consecutive blocks of rows, whether in memory or in files.
- `digest`: hashes the events of a recording.
- `large_integers`, `numbers`: choose a numeric field's column type, and read fields as numbers.
- `numeric_texts`: shows `Decimal` and `timedelta` fields as numbers.
- `lookups`: reads a few events without decoding the others.
- `row_numbers`: links between rows, as arrays.
- `columnwise`: dataframe operations without the fixed cost of a query.
"""
