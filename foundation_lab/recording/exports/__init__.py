"""The calls of a recording as traces for other tools.

Start with `files`, which writes the lines of `otlp` or `chrome`. The readers in
`foundation_lab.formats` take the names of attributes from these two.
"""
