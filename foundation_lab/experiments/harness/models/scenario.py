"""A scenario as a model."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cached_property, lru_cache
from typing import TYPE_CHECKING, Any, cast

from foundation_lab.errors import EventsNotKept, InvalidFile, warn
from foundation_lab.experiments.harness.forecasts.basis import Basis, basis_of, cautions_of_one_run
from foundation_lab.experiments.harness.settings import (
    SEEDS,
    VARIANT,
    as_yaml,
    grid,
    override_texts,
    require_few_enough,
)
from foundation_lab.faults.outside import UNCHANGED, FaultChanges
from foundation_lab.recording.manifest.scenario_layout import ScenarioLayout
from foundation_lab.recording.objectives.declaring import Objective
from foundation_lab.recording.objectives.stored import with_applied
from foundation_lab.scenario.checks.volume import refuse_excessive_load, volumes
from foundation_lab.scenario.load import complete_scenario, scenario_document, with_variant
from foundation_lab.scenario.model import Scenario
from foundation_lab.scenario.run import run_scenario, watched_simulation
from foundation_lab.scenario.sections.learned import LearnedSpec
from foundation_lab.scenario.sections.what_if.changes import (
    as_asked,
    before_what_ifs,
    remembering,
    with_what_ifs,
)
from foundation_lab.scenario.yaml.diagnostics import Place
from foundation_lab.scenario.yaml.document import Document

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from pathlib import Path

    from foundation_lab.alerting import Notifier
    from foundation_lab.experiments.harness.settings import Overrides, Setting
    from foundation_lab.learning.model import Model as LearnedModel
    from foundation_lab.recording.aggregates.aggregates import Aggregates
    from foundation_lab.recording.recording import Recording
    from foundation_lab.recording.retention import Keep
    from foundation_lab.scenario.sections.sweep import SweepSpec
    from foundation_lab.simulation.engine import Simulation


@dataclass
class ScenarioModel:
    """A scenario with the content of its tables, as JSON: its classes cannot be pickled."""

    json: str
    keep: Keep
    first_seed: int
    clients: list[str]
    layout: ScenarioLayout
    basis: Basis | None
    work_factor: float = 1.0
    before_what_if: dict[str, Any] | None = None
    objectives: tuple[Objective, ...] = ()
    protocols: tuple[str, ...] = ()
    faults: FaultChanges = UNCHANGED

    takes_seed = True

    @property
    def volume(self) -> float:
        """The estimated number of requests in a run."""
        return sum(volume.number for volume in volumes(_parsed(self.json)))

    @property
    def values(self) -> object:
        """All that decides a run, beside the seed."""
        return replace(self, before_what_if=None)

    def run(self, seed: int, *, events: bool = False, **options: Any) -> Recording | Aggregates:
        """Run the scenario to its horizon."""
        scenario = _parsed(self.json).model_copy(update={"seed": seed})
        if self.work_factor != 1:
            scenario = _with_work_times(self.work_factor, scenario)
        scenario = remembering(self.before_what_if, scenario)
        keep: Keep = "events" if events else self.keep
        run = run_scenario(scenario, scenario.horizon, keep=keep, faults=self.faults, **options)
        run.facts = with_applied(run.facts, self.objectives)
        return run


_parsed = lru_cache(maxsize=1)(Scenario.model_validate_json)


def _with_work_times(factor: float, scenario: Scenario) -> Scenario:
    learned = scenario.learned or LearnedSpec(format=1)
    changed = learned.model_copy(update={"work_factor": factor * learned.work_factor})
    return scenario.model_copy(update={"learned": changed})


@dataclass
class ScenarioSource:
    """A scenario or its file, with the changes for all runs, as a `Source`; see `source_of`."""

    scenario: str | Path | Mapping[str, Any] | Document | Scenario | LearnedModel
    overrides: Overrides
    until: float | None = None
    keep: Keep | None = None
    seed: int | None = None
    notifiers: Sequence[Notifier] = ()
    objectives: tuple[Objective, ...] = ()
    faults: FaultChanges = UNCHANGED

    function = warm_up = None

    @property
    def name(self) -> str:
        """The name of the scenario."""
        return self.baseline.name

    @property
    def sweep(self) -> SweepSpec | None:
        """The scenario's section `sweep`."""
        return self.baseline.sweep

    def variants(self) -> list[str]:
        """Return the names of the scenario's variants."""
        return list(self.baseline.variants)

    def run(self, keep: Keep, variant: str | None, **options: Any) -> Recording | Aggregates:
        """Make one run in this process; `lab.run` describes the options."""
        scenario = self._of_one_run(variant)
        if keep == "events" and scenario.keep != "events":
            raise EventsNotKept(
                f"Scenario {scenario.name!r} keeps {scenario.keep} only, so there is no recording. "
                "Use lab.aggregate, or set keep='events'."
            )
        scenario = _ready_to_run(scenario)
        options["notifiers"] = options.get("notifiers") or self.notifiers
        run = run_scenario(
            scenario, scenario.horizon, keep=keep, may_end_early=True, faults=self.faults, **options
        )
        run.facts = with_applied(run.facts, self.objectives)
        return run

    def simulation(self, variant: str | None) -> Simulation:
        """Return the simulation that `run` would run."""
        scenario = _ready_to_run(self._of_one_run(variant))
        return watched_simulation(scenario, self.notifiers, self.faults)

    def changed(
        self, overrides: Overrides, until: float | None, seed: int | None, keep: Keep | None
    ) -> ScenarioSource:
        """Return the scenario, as it was first read, with further changes."""
        is_loaded = isinstance(self.scenario, Scenario) or hasattr(self.scenario, "scenario")
        return replace(
            self,
            scenario=self.scenario if is_loaded else self._document,
            overrides=override_texts(self.overrides) + override_texts(overrides),
            until=self.until if until is None else until,
            seed=self.seed if seed is None else seed,
            keep=keep or self.keep,
        )

    @cached_property
    def baseline(self) -> Scenario:
        """The scenario without a variant or varied values."""
        return self.with_setting({})

    def declared(self) -> list[Setting]:
        """Return the settings that the scenario declares: its variants and those of its sweep.

        Raises:
            InvalidFile: Its sweep has too many settings or runs.
        """
        variants: list[Setting] = [{VARIANT: name} for name in self.baseline.variants]
        block = self.baseline.sweep
        if block is None:
            return variants
        try:
            settings = grid({VARIANT: [None, *block.variants], **block.vary})
            require_few_enough(len(settings), block.seeds or SEEDS)
        except ValueError as error:
            raise InvalidFile(f"{self._document.place(('sweep',))}: sweep: {error}") from None
        return variants + settings

    def model(self, setting: Setting, *, needs_events: bool = False) -> ScenarioModel:
        """Return the model of a setting.

        Raises:
            InvalidFile: The scenario is invalid or too large with this setting.
        """
        scenario = self.with_setting(setting)
        refuse_excessive_load(scenario)
        needs_events |= bool(self.objectives)
        return ScenarioModel(
            json=_as_json(scenario),
            keep=self.keep or ("events" if needs_events else _least_to_keep(scenario)),
            first_seed=scenario.seed,
            clients=list(scenario.workloads),
            layout=ScenarioLayout.of(scenario.model_dump(by_alias=True, include={"services"})),
            basis=basis_of(scenario),
            before_what_if=before_what_ifs(scenario),
            objectives=self.objectives,
            faults=self.faults,
            protocols=(scenario.agents.sessions.protocol.build().name,) if scenario.agents else (),
        )

    def is_unchanged(self, model: object) -> bool:
        """Return whether the setting of a model has only the values that the scenario has."""
        return isinstance(model, ScenarioModel) and model.json == self._baseline_json

    def with_setting(self, setting: Setting) -> Scenario:
        """Return the scenario with the variant and the values of a setting."""
        variant = setting.get(VARIANT)
        common = override_texts(self.overrides)
        if self.seed is not None:
            common.append(f"seed={self.seed}")
        if self.until is not None:
            common.append(f"horizon={self.until!r}")
        varied = {path: as_yaml(value) for path, value in setting.items() if path != VARIANT}
        if hasattr(self.scenario, "scenario"):  # a learned model
            changes = [f"{path}={value}" for path, value in varied.items()]
            return self.scenario.scenario(variant=variant, overrides=common + changes)
        try:
            return self._changed(self._document, variant, common, varied)
        except InvalidFile:
            # A change may name a fault or a time limit that a what-if has added.
            if isinstance(self.scenario, Scenario) and before_what_ifs(self.scenario):
                with suppress(InvalidFile):
                    return self._changed(_document_of(self.scenario), variant, common, varied)
            raise

    declared_for = with_setting

    def _changed(
        self, document: Document, variant: str | None, common: list[str], varied: dict[str, str]
    ) -> Scenario:
        """Return the scenario in a document with a variant, common changes and varied values."""
        if not varied:
            return complete_scenario(document, variant, common)
        if variant is not None:
            document = with_variant(document, variant)
        for change in common:
            document = document.overridden(change)
        for path, value in varied.items():
            change = f"{path}={value}"
            # The place also decides which tables a value may name.
            in_file = value in self._declared_values(path)
            place = document.place(("sweep", "vary", path)) if in_file else Place(change)
            document = document.overridden(change, at=place)
        return complete_scenario(document, None, ())

    def _of_one_run(self, variant: str | None) -> Scenario:
        """Return the scenario of a variant. A loaded one without changes is not read again."""
        scenario = self.scenario
        if not isinstance(scenario, Scenario) or self.overrides or variant is not None:
            return self.with_setting({VARIANT: variant})
        changes = {"seed": self.seed, "horizon": self.until}
        given = {key: value for key, value in changes.items() if value is not None}
        if not given:
            return scenario
        changed = Scenario.model_validate({**scenario.model_dump(), **given})
        return remembering(before_what_ifs(scenario), changed)

    @cached_property
    def _baseline_json(self) -> str:
        return _as_json(self.baseline)

    @cached_property
    def _document(self) -> Document:
        if isinstance(self.scenario, Scenario):
            return _document_of(as_asked(self.scenario))
        if isinstance(self.scenario, Document):
            return self.scenario
        return scenario_document(cast("str | Path | Mapping[str, Any]", self.scenario))

    def _declared_values(self, path: str) -> list[str]:
        block = self.baseline.sweep
        values = () if block is None else block.vary.get(path, ())
        return [as_yaml(value) for value in values]


def _ready_to_run(scenario: Scenario) -> Scenario:
    """Check the load of a single run, warn of its cautions, and apply its what-ifs."""
    refuse_excessive_load(scenario)
    scenario = with_what_ifs(scenario)  # one that was built in Python still has that section
    for caution in cautions_of_one_run(scenario):
        warn(caution)
    return scenario


def _as_json(scenario: Scenario) -> str:
    """Return a scenario without its plan of experiments, whose changes leave runs valid."""
    return scenario.model_dump_json(by_alias=True, exclude={"sweep", "variants"})


def _least_to_keep(scenario: Scenario) -> Keep:
    """Return aggregates, unless an objective needs events."""
    needs_events = not all(
        each._fits_aggregates(scenario.workloads) for each in scenario.objectives
    )
    return scenario.keep if needs_events else "aggregates"


def _document_of(scenario: Scenario) -> Document:
    return Document.of(scenario.model_dump(mode="json", by_alias=True), scenario.name)
