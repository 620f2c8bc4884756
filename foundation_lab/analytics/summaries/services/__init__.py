"""One summary class for each kind of service that appears in summaries, tables and text.

See `summaries.fields` for how fields are computed, and `analytics.results.description` for how they
are displayed. `kinds` finds the classes, and `reporting.Summary` has a typed field for each.
"""
