"""Experiments: many runs of a model, and answers with confidence intervals.

Start reading at `sweep.py`, then `experiment.py` and `results.py`.

- `sweep`, `search` and `sensitivity` decide which `settings` and seeds to run; `lab` exports them.
- An `experiment` takes each run from its folder (`reuse/`) or has it made (`running/`).
- A run returns a small `outcome`. `results` turns outcomes into tables, with `metrics` and
  intervals; `comparison/` draws them. The outcome includes the jobs of `consumers`
  and the `load` of services, which the `layout` of a scenario names, and the `resources` of a
  SimPy model. `unfinished` says when work that never ended makes its figures misleading.
- `across_seeds/` answers for `analytics.trend` and the other analyses, given results.
- `saved` keeps results in a folder, and `arguments` hides the secrets among a model's values.
- `forecasts/` adds ranges and cautions if the model was learned from traces.
- `gating/` turns the runs of one setting into a verdict for CI.

Worker processes import this package before they can ignore Ctrl-C, so it loads none of its modules.
"""

from foundation_lab._interface.former_modules import modules_on_first_use

__getattr__ = modules_on_first_use(__name__)
