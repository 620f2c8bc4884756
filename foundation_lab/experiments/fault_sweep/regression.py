"""Writes the call of `lab.gate` that fails on a finding, and passes once the model is fixed."""

from __future__ import annotations

from dataclasses import dataclass
from os import PathLike, fspath
from typing import TYPE_CHECKING

from foundation_lab.experiments.fault_sweep.search import DEFECT, DOWN, TOLERATED
from foundation_lab.experiments.fault_sweep.trial import needs_whole_run
from foundation_lab.experiments.models.parameters import arguments_in
from foundation_lab.experiments.settings import Masks
from foundation_lab.faults.as_code import as_code
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.texts.secrets import without_secrets
from foundation_lab.scenario.inline import is_inline

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from foundation_lab.experiments.fault_sweep.cells import Timing
    from foundation_lab.experiments.fault_sweep.search import Finding
    from foundation_lab.experiments.metrics import Limit
    from foundation_lab.experiments.models.source import Source
    from foundation_lab.experiments.settings import Overrides
    from foundation_lab.faults import Fault


@dataclass(frozen=True)
class GateCall:
    """The parts of the call that all findings share.

    Attributes:
        model: The code for the first argument.
        inject: The faults that every run had.
        options: The code for further arguments, by name.
        timing: That of the sweep.
        declared: The objectives that the model brings along.
        has_rules: Whether it has a monitor.
    """

    model: str
    inject: tuple[Fault, ...]
    options: Mapping[str, str]
    timing: Timing
    declared: Sequence[Limit]
    has_rules: bool = False

    def line_for(self, finding: Finding) -> str | None:
        """Return the assertion for a finding, unless its fault was tolerated."""
        if finding.verdict == TOLERATED:
            return None
        is_doubled = finding.verdict == DOWN or finding.probe.is_doubled
        faults = ", ".join(map(as_code, (*self.inject, *finding.probe.faults)))
        arguments = {
            "inject": f"[{faults}]",
            "until": as_code(self.timing.doubled if is_doubled else self.timing.until),
            **self.options,
        }
        limits = finding.missed
        if finding.verdict == DOWN:  # a fix brings the system back, but cannot undo the fault
            warm_up = self.timing.periods[-1][0]
            arguments["warm_up"] = as_code(warm_up)
            if any(map(needs_whole_run, (*self.declared, *limits))):
                arguments["until"] = as_code(warm_up + self.timing.until - self.timing.since)
        else:
            limits = tuple(limit for limit in limits if limit not in self.declared)
        for name, is_upper in ("at_most", True), ("at_least", False):
            if own := {each.metric: each.value for each in limits if each.is_upper == is_upper}:
                arguments[name] = repr(own)
        if finding.verdict == DEFECT and not (self.declared or self.has_rules):
            arguments["at_least"] = "{'count': 0}"  # a gate needs a check, which any defect fails
        keywords = ", ".join(f"{name}={text}" for name, text in arguments.items())
        return without_secrets(f"assert lab.gate({self.model}, {keywords})")


def code_for_model(given: object, source: Source) -> str:
    """Return the first argument as the user wrote it, or else a name that stands for it."""
    if isinstance(given, str | PathLike) and not is_inline(given):
        return repr(fspath(given))
    if isinstance(given, Recording):
        return "run"
    is_named = (
        source.function is given and source.name.isidentifier() and hasattr(given, "__code__")
    )
    return source.name if is_named else "model"


def code_for_overrides(overrides: Overrides) -> str:
    """Return the overrides as a dict, without secrets."""
    return repr(Masks().shown(arguments_in(overrides)))
