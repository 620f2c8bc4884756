"""The kinds of service that summaries, tables and sentences describe: one class for each.

`measures` explains how fields are computed, and `description` how they are shown. A class is in use
as soon as `Summary` has a field for it.
"""
