"""Caveats that accompany the metrics of an experiment.

- `failed_runs`: runs that hit a bug, stalled, or left work unfinished.
- `run_length`: metrics that depend on the length of the run.
- `sample_size`: intervals based on too few seeds or tail samples.
- `objective_terms`: objectives that are reversed.
- `listing`: names the work and the settings to which a caveat applies.
"""

from __future__ import annotations

from itertools import chain

from foundation_lab.experiments.sweep.cautions import failed_runs, run_length
from foundation_lab.experiments.sweep.cautions.listing import Settings


def cautions_of(settings: Settings) -> list[str]:
    """Return the cautions on some runs, the worst first."""
    return [
        *failed_runs.bad_news(settings),
        *dict.fromkeys(failed_runs.on_doubtful_metrics(chain(*settings.values())).values()),
        *failed_runs.on_open_work(settings),
        *failed_runs.on_estimates(settings),
        *failed_runs.on_unserved_requests(settings),
        *run_length.cautions(settings),
    ]
