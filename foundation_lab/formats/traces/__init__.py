"""Readers of traces, one module per format, and the `exports` of calls as traces.

Start with `otlp`. The rules that all formats share are in `foundation_lab.formats.spans`.
"""
