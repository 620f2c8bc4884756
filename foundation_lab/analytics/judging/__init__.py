"""Whether runs pass, given their objectives, further limits and the work that they lost.

- `lost_work`: finds the losses that no limit covers.
- `each_client`: turns general limits into one for each client, for ``each=True``.
- `run_verdicts`: the verdicts and error budgets of one run, as tables.
"""
