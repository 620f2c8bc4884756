"""Whether a run meets each of its objectives. `analytics.verdicts` decides whether it passes.

Start with `verdicts`, which gives each objective of a run its verdict.

- `indicators`: finds and measures what an objective names.
- `judge`: decides whether a measurement meets a limit.
- `error_budget`: how much bad work an objective allows, and which faults caused it.
- `table`: combines the verdicts of several runs and settings. `frame` gives its numbers.
- `display`: lays out that table.
"""
