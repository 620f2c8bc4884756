"""What a recording stores beside its events.

Start with `schema`, which has the format version, the columns and the facts of a run. The other
modules each read and write one of these facts.
"""
