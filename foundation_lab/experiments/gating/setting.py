"""Says which setting a gate judged, so that its verdict cannot be taken for that of another."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING

from foundation_lab.experiments.models.parameters import arguments_in
from foundation_lab.experiments.settings import VARIANT, Masks, as_text
from foundation_lab.recording.texts.secrets import without_secrets
from foundation_lab.units.formatting import length_text, printable
from foundation_lab.units.model_time import to_seconds

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.experiments.results import Runs
    from foundation_lab.experiments.settings import Overrides


def changes_in(overrides: Overrides) -> tuple[str, ...]:
    """Return the overrides of a scenario as ``path=value``, without secrets."""
    shown = Masks().shown(arguments_in(overrides))
    return tuple(f"{path}={as_text(value)}" for path, value in shown.items())


def setting_of(runs: Runs, changes: Sequence[str]) -> list[str]:
    """Return a line with the variant, the changed values and the run length, if there are any."""
    if call := runs.call:  # it also has the arguments of a recording or a partial function
        given = (name for name in call.arguments if name not in call.defaults)
        changes = [f"{name}={call.arguments[name]}" for name in given]
    variant = runs.setting.get(VARIANT)
    values = [] if variant is None else [f"variant {variant}"]
    of_faults = [without_secrets(str(stored))] if (stored := runs._fault_changes) else []
    named, parts = ", ".join([*values, *changes, *of_faults]), []
    in_model_time = any(run.has_unknown_unit for run in runs.finished)
    since = max((run.since for run in runs.finished), default=0.0)
    if (end := _end_of(runs)) is not None:
        parts.append(f"{length_text(end - since, is_simpy_model=in_model_time)} per run")
    if runs.warm_up and runs.warm_up > since:
        parts.append(
            f"the first {length_text(runs.warm_up - since, is_simpy_model=in_model_time)} excluded"
        )
    line = f"Setting: {'; '.join([named or 'no overrides', *parts])}."
    return [printable(line)] if named or parts else []


def _end_of(runs: Runs) -> float | None:
    """Return the end of the runs, unless a function chose it and the outcomes do not show it."""
    if scenario := getattr(runs.model, "json", None):
        horizon: float | None = json.loads(scenario).get("horizon")
        return horizon
    if runs.call and runs.call.until is not None:
        unit = next((run.time_unit for run in runs.finished if run.time_unit), None)
        return to_seconds(runs.call.until, unit)
    ends = {windows[-1].end for run in runs.finished for windows in run.windows.values()}
    return ends.pop() if len(ends) == 1 else None
