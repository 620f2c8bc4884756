"""The gate for CI: objectives and limits must hold in every run of several seeds.

Start with `gate.py`, which runs and decides. `summaries.py` writes Markdown and JUnit XML.
"""
