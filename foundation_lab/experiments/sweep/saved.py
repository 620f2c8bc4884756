"""Saves the results of an experiment in its folder, and loads them without the model.

``last_results.json`` has the settings, the limits and the outcomes of the last experiment. A folder
of version 0.4.0 or earlier lacks it; its results are rebuilt from its table and its stored runs.
"""

from __future__ import annotations

import json
import math
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import timedelta
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import msgspec
import polars as pl

from foundation_lab.analytics.run_metrics.metrics import MET
from foundation_lab.analytics.run_metrics.outcome import Outcome
from foundation_lab.analytics.verdicts.limits import Limit
from foundation_lab.errors import InvalidFile, InvalidRecording
from foundation_lab.experiments.harness.forecasts.basis import Basis
from foundation_lab.experiments.harness.models.scenario import ScenarioModel
from foundation_lab.experiments.harness.models.stored import source_of_call
from foundation_lab.experiments.harness.run_cache import store
from foundation_lab.experiments.harness.settings import Masks, as_text, as_yaml, labels
from foundation_lab.experiments.harness.single_run import BoundModel
from foundation_lab.experiments.sweep.earlier_outcomes import upgraded
from foundation_lab.faults.outside import FaultChanges
from foundation_lab.output.ownership import RUNS, is_experiment
from foundation_lab.recording.manifest.scenario_layout import ScenarioLayout
from foundation_lab.recording.manifest.schema import FunctionCall, StoredFaults
from foundation_lab.recording.objectives.stored import scenario_for_today

if TYPE_CHECKING:
    from foundation_lab.experiments.sweep.results import Results

FORMAT_VERSION: Final = 3
"""Version 2 added `StoredFaults`. The outcomes of 1 and 2 need `earlier_outcomes.upgraded`."""

_MOST_SCENARIO_BYTES: Final = 20_000_000
"""Scenarios include their tables, and are not saved if together they exceed this size. A report
needs them only for units and for the changes of variants, which is not worth a larger file."""

_WITHOUT_EVENTS: Final = "Saved results do not include events or code"
_BASELINE_OF_FAULT_SWEEP: Final = "inject=, until="
"""How the label begins that a fault sweep gives to its runs without a fault."""

_OLD_FORMAT_NOTE: Final = "saved by an earlier version, without limits or forecast ranges"


class SavedSetting(msgspec.Struct, omit_defaults=True):
    """The `SettingRuns` of a setting.

    `outcomes` has one entry for each of the `seeds`. `durations` has the seconds of those `values`
    that were a `timedelta`.
    """

    values: dict[str, Any]
    seeds: list[int]
    outcomes: list[Outcome | None]
    basis: Basis | None = None
    is_unchanged: bool = False
    takes_seed: bool = True
    call: FunctionCall | None = None
    scenario: str | None = None
    durations: dict[str, float] = {}
    warm_up: float | None = None
    fault_changes: StoredFaults | None = None

    @property
    def setting(self) -> dict[str, Any]:
        """The values, with the durations restored."""
        durations = self.durations.items()
        return self.values | {name: timedelta(seconds=length) for name, length in durations}

    @property
    def finished(self) -> dict[int, Outcome]:
        """The outcomes by seed."""
        pairs = zip(self.seeds, self.outcomes, strict=False)
        return {seed: outcome for seed, outcome in pairs if outcome is not None}


class SavedResults(msgspec.Struct):
    """The content of ``last_results.json``; see `Results`."""

    format: str
    format_version: int
    name: str
    settings: list[SavedSetting]
    limits: list[Limit] = []
    chosen: list[str] = []
    interrupted: bool = False
    precise: bool | None = None
    notes: list[str] = []


@dataclass
class SavedModel:
    """Stands in for the `BoundModel` of a saved setting; it can run only if given the function."""

    takes_seed: bool = True
    call: FunctionCall | None = None
    json: str | None = None
    function: Callable[..., Any] | None = None
    first_seed: int = 0
    volume: float = math.inf
    layout: ScenarioLayout = field(default_factory=ScenarioLayout)
    basis: Basis | None = None
    values: object = None
    fault_changes: StoredFaults | None = None

    def __post_init__(self) -> None:
        self.json = self.json and scenario_for_today(self.json)

    @property
    def faults(self) -> FaultChanges:
        """The changes to its faults."""
        return FaultChanges.restored(self.fault_changes)

    def run(self, seed: int, *, events: bool = False) -> Any:
        """Repeat a run, or raise `InvalidRecording` with a remedy."""
        if self.call is None:
            remedy = "Call lab.run with the model and this row's seed and parameters."
            raise InvalidRecording(f"{_WITHOUT_EVENTS}. {remedy}")
        return self.restored().run(seed, events=events)

    def restored(self) -> BoundModel:
        """Return the model that made the runs, or raise `InvalidRecording` with a remedy.

        A scenario is data, so the results have it, unless it is very large or has secrets.
        """
        if self.call is not None and self.function is not None:
            source = source_of_call(self.call, self.function, {})
            return replace(source, faults=self.faults).model({})
        if self.call is not None:
            remedy = f"Load them with lab.load(folder, model={self.call.identifier})."
            raise InvalidRecording(f"{_WITHOUT_EVENTS}. {remedy}")
        if self.json is None:
            raise InvalidRecording(
                "These saved results include neither events nor the model. Call lab.sweep again "
                "with out=folder; it reuses saved runs where possible."
            )
        return ScenarioModel(self.json, "events", 0, [], self.layout, None, faults=self.faults)


def encoded(results: Results) -> bytes:
    """Return the content of ``last_results.json``."""
    scenarios = [getattr(runs.model, "json", None) for runs in results.runs]
    is_large = sum(len(each or "") for each in scenarios) > _MOST_SCENARIO_BYTES
    keeps_scenarios = not (is_large or any(runs.secrets for runs in results.runs))
    settings = [
        SavedSetting(
            values={name: _plain(value) for name, value in runs.setting.items()},
            durations={
                name: value.total_seconds()
                for name, value in runs.setting.items()
                if isinstance(value, timedelta)
            },
            seeds=runs.seeds,
            outcomes=[runs.outcomes.get(seed) for seed in runs.seeds],
            basis=runs.basis,
            is_unchanged=runs.is_unchanged,
            takes_seed=runs.model.takes_seed,
            call=runs.call,
            scenario=scenario if keeps_scenarios else None,
            warm_up=runs.warm_up,
            fault_changes=runs._fault_changes,
        )
        for runs, scenario in zip(results.runs, scenarios, strict=True)
    ]
    content = SavedResults(
        format=store.MARK,
        format_version=FORMAT_VERSION,
        name=results.name,
        settings=settings,
        limits=list(results.limits),
        chosen=list(results.chosen),
        interrupted=results.interrupted,
        precise=results.precise,
    )
    # msgspec would write infinity as null.
    return json.dumps(msgspec.to_builtins(content), separators=(",", ":")).encode()


def read(folder: Path) -> SavedResults:
    """Return the last results in a folder, and write nothing; see `Results.load`."""
    if not is_experiment(folder):
        raise InvalidFile(
            f"{folder}: no saved sweep found. Pass a folder written by out= or save()."
        )
    if (folder / store.RESULTS).is_file():
        results = _decoded(folder / store.RESULTS)
        # Up to 0.10.0, a fault sweep saved its runs as results, without the rules that judged them.
        settings = labels([each.values for each in results.settings if "inject" in each.values][:1])
    else:
        results, settings = None, [run.setting for run in store.runs_in(folder)]
    if any(label.startswith(_BASELINE_OF_FAULT_SWEEP) for label in settings):
        raise InvalidFile(
            f"{folder} holds the runs of a fault sweep, but not its verdicts. Repeat the fault "
            "sweep with the same output folder, which reuses the runs, or read its report."
        )
    return _rebuilt(folder) if results is None else results


def _plain(value: Any) -> Any:
    """Return a value as JSON data that tables show in the same way."""
    is_data = value is None or type(value) in {bool, int, float, dict, list, tuple}
    return json.loads(as_yaml(value)) if is_data else as_text(value)


def _decoded(file: Path) -> SavedResults:
    try:
        match content := json.loads(file.read_bytes()):
            case {"format_version": int(number)} if number > FORMAT_VERSION:
                problem = (
                    f"format_version {number} is not supported. Upgrade foundation-lab to read it."
                )
            case {"format_version": int(number)} if number < FORMAT_VERSION:
                return _upgraded(content)
            case _:
                return msgspec.convert(content, SavedResults)
    except (ValueError, RecursionError, msgspec.ValidationError) as error:
        problem = (
            f"the file is not readable ({error}). Restore it from a copy, or rerun the sweep with "
            "the same output folder."
        )
    raise InvalidFile(f"{file}: {problem}")


def _upgraded(content: dict[str, Any]) -> SavedResults:
    """Return the results in a file of version 1 or 2."""
    settings = msgspec.convert(content.get("settings"), list[dict[str, Any]])
    without_outcomes: list[dict[str, Any]] = [each | {"outcomes": []} for each in settings]
    results = msgspec.convert(content | {"settings": without_outcomes}, SavedResults)
    for setting, stored in zip(results.settings, settings, strict=True):
        has_warm_up = setting.warm_up is not None
        setting.outcomes = [
            None if each is None else upgraded(each, has_warm_up=has_warm_up)
            for each in msgspec.convert(stored.get("outcomes"), list[dict[str, Any] | None])
        ]
    return results


def _rebuilt(folder: Path) -> SavedResults:
    """Rebuild the results from the runs that the table lists, ignoring those of other sweeps."""
    try:
        table = pl.read_parquet((folder / store.TABLE).read_bytes())
        names = table.columns[: table.get_column_index("seed")]
    except (OSError, pl.exceptions.PolarsError):
        raise InvalidFile(
            f"{folder}: the sweep has not finished. Rerun it with the same output folder to resume."
        ) from None
    candidates = defaultdict(list)
    for seed, run, figures in _stored_runs(folder):
        candidates[seed, run.digest, run.error].append((run, figures))

    remedy = f"To see the stored values, load {folder / store.TABLE} with polars.read_parquet."
    masks, all_runs = Masks(lambda *_: remedy), dict[str, SavedSetting]()
    for row in table.iter_rows(named=True):
        stored = reversed(candidates[row["seed"], row["digest"], row["error"]])
        outcome = next((each for each, figures in stored if _has_figures(row, figures)), None)
        if outcome is None:
            raise InvalidFile(
                f"{folder}: {RUNS} has no readable entry for a run with seed {row['seed']}. To get "
                f"the metrics for all runs, load {store.TABLE} with polars.read_parquet."
            )
        setting = masks.shown({name.removeprefix("setting."): row[name] for name in names})
        runs = all_runs.setdefault(repr(setting), SavedSetting(dict(setting), [], []))
        runs.seeds.append(row["seed"])
        runs.outcomes.append(outcome)
    name, settings = folder.resolve().name, list(all_runs.values())
    return SavedResults(store.MARK, FORMAT_VERSION, name, settings, notes=[_OLD_FORMAT_NOTE])


def _stored_runs(folder: Path) -> Iterator[tuple[int, Outcome, dict[str, Any]]]:
    """Yield the seed and outcome of each run, with its figures as its table shows them."""
    for earlier in store.earlier_runs_in(folder):
        with suppress(msgspec.ValidationError):
            stored = earlier["outcome"]
            yield earlier["seed"], upgraded(stored), stored.get("figures", {})
    for run in store.runs_in(folder):
        yield run.seed, run.outcome, run.outcome.columns


def _has_figures(row: dict[str, Any], figures: dict[str, Any]) -> bool:
    """Return whether a stored run has the same figures as a row of the table."""
    names = (row.keys() & figures.keys()) - {MET}  # that column includes the limits
    pairs = ((row[name], figures[name]) for name in names)
    return all(ours == theirs or as_text(ours) == as_text(theirs) for ours, theirs in pairs)
