"""Approval tests: the text, values and chart data that users see for a fixed set of runs.

``make approve`` rewrites the text files. Read their diff before you commit it: these tests show
that an output has changed, not that it is correct.
"""
