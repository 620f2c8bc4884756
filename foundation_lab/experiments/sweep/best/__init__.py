"""`Results.best`, which finds the settings that could be the best for one metric.

Start with `screening`, which holds the statistics.

- `direction`: whether lower or higher values are better.
- `eligibility`: excludes settings whose values are misleading or that miss a limit.
- `ranking`: combines these steps.
- `best`: the public result, with its text (`wording`) and its forest plot (`plot`).
"""
