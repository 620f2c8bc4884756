"""The rows of an explanation as a sequence diagram."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from foundation_lab.charts.drawing.texts import shortened
from foundation_lab.charts.shapes.sequence import DiagramRow, Sequence
from foundation_lab.experiments.explain.history import Act
from foundation_lab.experiments.explain.wording import IMPOSSIBLE, StoryLine

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Mapping

_ROW_CHARACTERS: Final = 32
"""Two short changes, and about what fits beside a lifeline on a phone."""


def diagram_of(
    lines: Collection[StoryLine], labels: Mapping[str, str], title: str, note: str
) -> Sequence:
    """Return the diagram, in which an arrow ends where its message was handled or lost."""
    crashes = {(line.agent, line.time) for line in lines if line.act is Act.CRASHES}
    rows: list[DiagramRow] = []
    for line in lines:
        if line.act is Act.ACTION:
            rows.append(DiagramRow("action", line.time, line.text))
        elif line.fault is None:
            rows += _rows_of(line)
        elif line.fault.kind != "crash" or (line.agent, line.time) not in crashes:
            rows.append(line.fault.row(labels))  # otherwise the agent's own rows show its outage
    return Sequence(rows, shortened(title, 100), shortened(note, 140))


def _rows_of(line: StoryLine) -> Iterator[DiagramRow]:
    time, own = line.time, {"agent_id": line.agent}
    if line.act is Act.SENDS and line.reason is not None:  # no row has its arrival
        yield DiagramRow("event", time, f"{line.reason}: {line.text}", own)
    elif line.act is Act.SENDS:
        yield DiagramRow("departure", time, line.text, {"message": line.message})
    elif line.act in {Act.RECEIVES, Act.MISSES}:
        route = {"from": line.sender, "to": line.agent, "sent": line.sent, "arrived": None}
        fate = {"outcome": _outcome_of(line), "reason": line.reason, "body": None}
        yield DiagramRow(
            "message", time, line.text, route | fate | {"message": line.message}, messages=1
        )
    elif line.act is Act.CRASHES:
        yield DiagramRow("down", time, line.event, own)
        yield from (DiagramRow("state", time, part, own) for part in _wrapped(line.text))
    elif line.act is Act.RESTARTS:
        yield DiagramRow("up", time, line.event, own)
    elif line.act is Act.CHANGES:
        yield from (DiagramRow("state", time, part, own) for part in _wrapped(line.text))
    elif line.operation is not None:
        text = line.text if line.event == "returns" else f"{line.event} {line.text}"
        yield DiagramRow("event", time, text, own | {"operation": line.operation})
    elif line.event == IMPOSSIBLE:
        yield DiagramRow("culprit", time, f"{line.event}: {line.text}", own)
    elif line.act is Act.EMITS:
        kind = "culprit" if line.is_culprit else "event"
        yield DiagramRow(kind, time, f"{line.event} {line.text}".strip(), own)
    else:
        yield DiagramRow("verdict", time, f"{line.event}: {line.text}")


def _outcome_of(line: StoryLine) -> str:
    if line.act is Act.MISSES:
        return "dropped"
    return "handled" if line.reason is None else "waiting"


def _wrapped(changes: str) -> list[str]:
    """Part a text between its changes, since a cut could hide the one that is the bug."""
    rows: list[str] = []
    for change in filter(None, re.split(r", (?=ram\.|disk\.)", changes)):
        if rows and len(rows[-1]) + len(change) < _ROW_CHARACTERS:
            rows[-1] += f", {change}"
        else:
            rows.append(change)
    return rows
