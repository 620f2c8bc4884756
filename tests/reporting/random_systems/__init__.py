"""The checks on the systems of `tests/verdicts` that need the internals of a report.

They cover the records behind its sentences, the fault table without a rerun, and the fields that
no public frame has. `reading` gives each of them to its check.
"""
