"""The CI gate, which requires objectives and limits to hold for every one of several seeds.

Start with `api`, which runs the model and decides. `summaries` writes Markdown and JUnit XML,
`plot` draws the seeds, and `weak_limits` finds limits that cannot fail.
"""
