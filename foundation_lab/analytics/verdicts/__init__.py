"""Whether runs pass, given their objectives, further limits and the work that they lost.

Start with `judge`, which every verb asks.

- `limits`: reads the limits that a caller passes.
- `single_run`: the verdict of a recording or of aggregates. `run_verdicts` lays it out.
- `applying`: adds objectives to a recording that already exists.
- `lost_work`: finds the losses that no limit covers.
- `publishing`: finds limits that a client meets only because it does nothing but publish.
- `each_client`: turns general limits into one for each client, for ``each=True``.
"""
