"""Whether runs meet their objectives, for a single run, a sweep, a gate or a comparison.

Start with `verdicts`, which gives each objective of a run its verdict.

- `indicators`: finds and measures what an objective names.
- `judge`: decides whether a measurement meets a limit.
- `error_budget`: how much bad work an objective allows, and which faults caused it.
- `applying`: adds objectives to a recording that already exists.
- `table`: combines the verdicts of several runs and settings. `frame` gives its numbers.
- `display`: lays out that table.
"""
