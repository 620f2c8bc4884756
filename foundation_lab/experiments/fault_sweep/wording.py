"""The headline, the table and the notes of a fault sweep."""

from __future__ import annotations

from collections import Counter
from textwrap import shorten
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from foundation_lab.documents.blocks import KeyFigure
from foundation_lab.documents.card import Card
from foundation_lab.documents.cells import OutOf, Phrase, Strong, Worded
from foundation_lab.documents.table import Column, Table
from foundation_lab.experiments.fault_sweep.script import Script
from foundation_lab.experiments.fault_sweep.search import (
    DEFECT,
    DOWN,
    MISSED,
    TOLERATED,
    UNDECIDED,
)
from foundation_lab.faults.as_code import arguments_of
from foundation_lab.faults.fault import SCHEDULE
from foundation_lab.prose import Note, code, plain, sentence, statement_of
from foundation_lab.recording.faults.names import name_faults, noun_of_fault
from foundation_lab.recording.objectives import names
from foundation_lab.recording.texts.secrets import without_secrets
from foundation_lab.units.formatting import count_text, duration_text, first_few
from foundation_lab.units.values import COUNT, SECONDS, TEXT

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.experiments.fault_sweep.cells import FaultCell, MeasuredTime
    from foundation_lab.experiments.fault_sweep.result import FaultSweep
    from foundation_lab.experiments.fault_sweep.search import CellFinding
    from foundation_lab.faults import Fault

_MOST_ROWS: Final = 20
"""The rows that fit on a screen. The frame and a workbook have all of them."""

_LONGEST_DEFECT: Final = 80
_MOST_UNDECIDED: Final = 10

PARTIAL: Final = "partial result of an interrupted search"

_NO_PROOF: Final = "other start times, seeds or durations may still break it"

BREAKING: Final = (MISSED, DOWN, DEFECT)
"""The verdicts of faults that are known to break the model."""

_GRAVE: Final = {
    DEFECT: "faults that expose a defect",
    DOWN: "faults without recovery",
    UNDECIDED: "undecided faults",
}


def card_of(found: FaultSweep) -> Card:
    """Return the faults that break the model; the tolerated ones are only counted."""
    findings = found._findings
    broken = [each for each in findings if each.verdict != TOLERATED]
    lines = [each.trial.defect for each in broken[:1] if each.trial.defect]
    idle = _on_idle_targets(findings, found._call.timing)
    tested_nothing = all(each.met_no_work for each in findings)
    cautions = [*_on_interruption(found), *found._cautions, *_doubts(findings)]
    if not tested_nothing:
        lines += map(statement_of, idle)
    if tolerated := len(findings) - len(broken):
        lines.append(f"the model tolerated {count_text(tolerated, 'fault')}, but {_NO_PROOF}")
    return Card(
        sentence(_headline(found)),
        _table(found, shown=min(len(broken), _MOST_ROWS)),
        list(_method(found)) if findings else [],
        cautions + idle if tested_nothing else cautions,
        findings=lines,
        context=found._context,
        figures=list(_figures(found)) if findings else [],
    )


def name_of(cell: FaultCell) -> str:
    """Return a fault with its targets, such as "`db` crash"."""
    return name_faults((cell.fault.kind, target) for target in cell.targets)


def label_of(cell: FaultCell) -> str:
    """Return a fault with its targets and its settings, as the name of a row."""
    return f"{' + '.join(cell.targets)} {fault_text(cell.fault)}"


def _figures(found: FaultSweep) -> Iterator[KeyFigure]:
    findings = found._findings
    breaking = [each for each in findings if each.verdict in BREAKING]
    tried = f"of {len(findings):,} tried"
    yield KeyFigure(
        "faults that break it", f"{len(breaking):,}", tried, "bad" if breaking else None
    )
    if breaking:
        first = min(breaking, key=lambda each: each.breaks_at or 0)
        yield KeyFigure(
            "shortest that breaks it", length_text(first.breaks_at), name_of(first.cell)
        )
    elif longest := max(each.cell.durations[-1] for each in findings):
        yield KeyFigure("longest fault tried", length_text(longest))
    verdicts = Counter(each.verdict for each in findings)
    for verdict, label in _GRAVE.items():
        if verdicts[verdict]:
            yield KeyFigure(label, f"{verdicts[verdict]:,}", tried)


def _method(found: FaultSweep) -> Iterator[str]:
    starts = dict.fromkeys(duration_text(each.cell.fault.start) for each in found._findings)
    durations = sorted({one for each in found._findings for one in each.cell.durations} - {0})
    ends = dict.fromkeys(map(duration_text, durations[:1] + durations[-1:]))
    faults = f"faults of {' to '.join(ends)}," if ends else "faults"
    clause = f"{faults} injected at {first_few(starts, 3)}"
    if any(each.verdict == DOWN for each in found._findings):
        clause += f"; recovery watched until {duration_text(found._call.timing.doubled)}"
    yield clause
    if len(ends) > 1:
        yield "the search assumes that a longer fault is never milder"


def fault_text(fault: Fault) -> str:
    """Return the name of a fault with its settings, such as "slowdown (factor=10)"."""
    settings = parameters_text(fault)
    return noun_of_fault(fault.kind) + (f" ({settings})" if settings else "")


def parameters_text(fault: Fault) -> str:
    """Return the settings of a fault that are not its defaults, its target or its time."""
    arguments = [(key, text.removesuffix(".0")) for key, text in arguments_of(fault).items()]
    return without_secrets(
        ", ".join(f"{key}={text}" for key, text in arguments if key not in {*SCHEDULE, "groups"})
    )


def missed_text(finding: CellFinding) -> str:
    """Return the defect, or the missed metrics. A general one gives way to those of its streams."""
    if finding.trial.defect:
        return finding.trial.defect.partition("\n")[0]
    metrics = [limit.metric for limit in finding.missed]
    keys = {key for whose, key in map(names.split, metrics) if whose}
    return ", ".join(metric for metric in metrics if metric not in keys)


def length_text(duration: float | None) -> str:
    """Return a duration, or the words for a fault that has none."""
    return "" if duration is None else duration_text(duration) if duration else "at once"


def _headline(found: FaultSweep) -> str:
    if not found._findings:
        return f"{PARTIAL}: every fault is undecided"
    first = found._findings[0]
    if not found.interrupted:
        if first.verdict == TOLERATED:
            return f"every fault was tolerated ({_tried(found)})"
        return _effect(first, found)
    if first.verdict == TOLERATED:
        return f"{PARTIAL}: {_tried(found)} and tolerated"
    return f"{PARTIAL}, with {_tried(found)}: {_effect(first, found)}"


def _tried(found: FaultSweep) -> str:
    decided = len(found._findings)
    if found._undecided:
        return f"{decided:,} of {count_text(decided + len(found._undecided), 'fault')} decided"
    return f"{count_text(decided, 'fault')} tried"


def _effect(first: CellFinding, found: FaultSweep) -> str:
    metrics = first_few(map(code, missed_text(first).split(", ")), 2)
    gaps = [gap.limit.metric for gap in first.trial.gaps if gap.limit in first.missed]
    missed = f"breaks the limit on {metrics}"
    if gaps:
        missed = f"loses work that no limit covers ({metrics})"
        if all(names.split(metric)[1] == "max" for metric in gaps):
            missed = f"holds up closed-loop users, who send nothing meanwhile ({metrics})"
    undecided = f"the limit on {metrics}"
    if first.trial.open_rules:
        undecided = code(first.trial.open_rules[0])
    effect = {
        DEFECT: "violates an invariant"
        if first.trial.is_violation
        else "exposes a defect in the model",
        DOWN: f"leaves the system not recovered by {duration_text(found._call.timing.doubled)}",
        MISSED: missed,
        UNDECIDED: f"leaves {undecided} undecided",
    }[first.verdict]
    length = f" lasting {duration_text(first.duration)}" if first.duration else ""
    return f"{name_of(first.cell)}{length} {effect}"


def _table(found: FaultSweep, shown: int) -> Table:
    """Return the frame, of which the first rows are displayed."""
    findings, frame = found._findings, found.frame

    def lengths(name: str) -> Column:
        cells = [Worded(0, length_text(0)) if each == 0 else each for each in frame[name]]
        return Column(name, cells, SECONDS, name.replace("_", " "), bool(frame[name].count()))

    faults = [Worded(each.cell.fault.kind, label_of(each.cell)) for each in findings]
    seeds = [OutOf(count, len(found.seeds)) for count in frame["failed_seeds"]]
    columns = [
        Column("target", frame["target"], TEXT, is_displayed=False),
        Column("fault", faults, TEXT),
        Column("verdict", list(map(_verdict_cell, findings)), TEXT),
        lengths("breaks_at"),
        lengths("stays_down_at"),
        Column("failed_seeds", seeds, COUNT, "seeds"),
        Column("missed", list(map(_missed_cell, findings)), TEXT),
        *(Column(key, frame[key], SECONDS, is_displayed=False) for key in ("defect_at", "start")),
        *(Column(key, frame[key], TEXT, is_displayed=False) for key in ("parameters", "test")),
    ]
    return Table(
        columns,
        name="fault sweep",
        title="Faults that were not tolerated",
        excerpt=range(shown),
        selection="worst first",
    )


def _verdict_cell(finding: CellFinding) -> Worded:
    words = finding.verdict
    if finding.verdict == DEFECT and finding.defect_at != finding.breaks_at:
        words += f" at {length_text(finding.defect_at)}"
    return Worded(
        finding.verdict, words if finding.verdict in {MISSED, UNDECIDED} else Strong(words)
    )


def _missed_cell(finding: CellFinding) -> Worded:
    missed = missed_text(finding)
    if finding.trial.defect:
        return Worded(missed, Phrase(shorten(plain(missed), _LONGEST_DEFECT)))
    return Worded(missed or None, Phrase(first_few(plain(missed).split(", "), 2)))


def _on_interruption(found: FaultSweep) -> Iterator[str]:
    if found._undecided:
        undecided = first_few(map(name_of, found._undecided), _MOST_UNDECIDED)
        faults = count_text(len(found._undecided), "fault")
        yield f"the interruption left {faults} undecided: {undecided}"


def _doubts(findings: Sequence[CellFinding]) -> Iterator[str]:
    """Yield the first reason why a verdict may be misleading, for each verdict that has one."""
    for verdict in (DOWN, MISSED, UNDECIDED, TOLERATED):
        if doubted := [each for each in findings if each.verdict == verdict and each.doubts]:
            reason = doubted[0].doubts[0]
            which = " (with the first)" if doubted[1:] else ""
            statement = f"check the verdict “{verdict}” for {_names(doubted)}{which}"
            yield Note(f"{statement}: {statement_of(reason)}", getattr(reason, "advice", ""))


def _on_idle_targets(findings: Sequence[CellFinding], timing: MeasuredTime) -> list[str]:
    idle = [each for each in findings if each.met_no_work]
    if not idle:
        return []
    statement = f"{count_text(len(idle), 'tolerated fault')} met no work: {_names(idle)}"
    # After half of the run, the longest of the usual durations still leaves time to recover.
    later = replace(idle[0].cell.fault, start=(timing.since + timing.until) / 2)
    example = without_secrets(Script().code([later]))
    return [Note(statement, f"to try another time, pass {code(f'faults={example}')}")]


def _names(findings: Sequence[CellFinding]) -> str:
    return first_few([name_of(each.cell) for each in findings], 3)
