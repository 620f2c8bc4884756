"""`lab.scenarios` and `lab.build`, which find a model and set it up without running it."""

# ruff: noqa: PLC0415  (the modules that load models are slow to import)
from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab._interface.suggestions import explains_keywords

if TYPE_CHECKING:
    import polars as pl

    from foundation_lab.experiments.harness.models.source import Runnable
    from foundation_lab.experiments.harness.settings import Overrides
    from foundation_lab.faults.outside import Faults
    from foundation_lab.simulation.engine import Simulation


@explains_keywords
def build(
    scenario: Runnable,
    *,
    variant: str | None = None,
    overrides: Overrides = (),
    seed: int | None = None,
    inject: Faults = (),
    faults: bool | None = None,
) -> Simulation:
    """Return the simulation that `run` would run, before its first event.

    Use it to step through a scenario, or with the assertions in `testing`. Alert rules are
    evaluated, but as with ``notify=False``, no notifications are sent. You decide how long the
    simulation runs; it does not stop at the scenario's horizon. Since you may change it, its
    recording has no model to rerun, and `gate` judges it as a single run.

    The global `random` and `numpy.random` generators are seeded only while a function builds its
    model. To get the same events as with `run`, its processes must draw from `sim.stream`.

    Args:
        scenario: A scenario, model function or recording, as for `run`.
        variant: Name of the scenario variant to build. Defaults to the baseline.
        overrides: Function arguments or scenario values to change. See `run`.
        seed: Random seed. Defaults to the seed of the scenario, function or recording.
        inject: Faults to add to the model. See `run`.
        faults: Pass ``False`` to leave out the model's own faults.

    Raises:
        InvalidFile: If the scenario is invalid or too large.
        InvalidRecording: If the model behind a recording is unknown.
        TypeError: If a function does not return a `Simulation`, or has already run it.

    Examples:
        >>> from foundation_lab import lab
        >>> sim = lab.build("first_run")
        >>> sim.run(until=1)
        >>> sim.recording.counts["foundation.request.finished"]
        54
    """
    from foundation_lab.experiments.harness.models.source import source_of, with_faults

    return with_faults(source_of(scenario, overrides, seed=seed), inject, faults).simulation(
        variant
    )


@explains_keywords
def scenarios() -> pl.DataFrame:
    """List the bundled example models, and your own scenarios in the ``scenarios`` directory.

    Returns:
        A dataframe with the columns `name` and `description`, sorted by name. Pass a name to `run`.

    Examples:
        >>> from foundation_lab import lab
        >>> "retry_storm" in lab.scenarios()["name"]
        True
    """
    import polars as pl

    from foundation_lab.scenario.descriptions import descriptions

    found = descriptions()
    return pl.DataFrame({"name": list(found), "description": list(found.values())})
