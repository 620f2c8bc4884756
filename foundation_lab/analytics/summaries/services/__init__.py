"""One summary class for each kind of service that appears in summaries, tables and text.

See `summaries.fields` for how fields are computed, and `results.description` for how they are
displayed. To put a new class to use, add it to `kinds`, and a field for it to `reporting.Summary`.
"""
