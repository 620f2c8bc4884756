"""Renders a result as a headline, a table and a footer, for a terminal, a notebook or a report.

Start with `card`.

- `result`: the members that results have in common.
- `values`: formats numbers according to their unit.
- `prose`: marks up names and advice within sentences.
- `table`: lays out formatted cells.
- `markup`: HTML fragments.
- `markdown`: the same for Markdown, including all escaping.
- `cells`: renders a whole dataframe or a single sentence.
- `titled_tables`: renders several tables with their notes.
"""
