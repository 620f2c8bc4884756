"""The sequence diagram of the session that explains most: a failed one, or else the slowest."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from foundation_lab.analytics.agents.session_causes import Explanation
from foundation_lab.analytics.agents.session_example import example_session, role_of
from foundation_lab.analytics.waterfalls.sequence_rows import rows_of, with_ending
from foundation_lab.charts.shapes.sequence import DiagramRow, Sequence, places_of
from foundation_lab.documents.blocks import Block, Figure, Paragraph, Role, Section
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.sessions.labels import noun_for

_MOST_EVENTS: Final = 1_000_000
"""Finding the messages of a larger recording would double the time of its report."""

_MOST_ROWS: Final = 36
"""The rows that fit on a printed page."""

_MOST_AGENTS: Final = 10
"""The lifelines that fit into the width of a page."""


def section_of(recording: Recording) -> Iterator[Section]:
    """Yield the diagram of one session, if it has messages."""
    found = example_session(recording) if len(recording) <= _MOST_EVENTS else None
    if found is None or not found.session["messages"]:
        return
    session = found.session
    rows, total = _rows(recording, found), session["messages"]
    if not any(row.messages for row in rows):
        return
    chart = Sequence(rows).untitled_chart()
    noun, text = noun_for([session["protocol"]]), found.outcome
    if (shown := sum(row.messages for row in rows)) < total:
        call = f"charts.sequence_diagram(recording, request={session['session_id']!r})"
        text += f" Showing {shown:,} of its {total:,} messages; use {call} to see the rest."
    which = role_of(recording, found).lower()
    blocks: list[Block] = [Paragraph([text], Role.FOOTER), Figure(lambda: chart)]
    yield Section(f"Messages of {which} {noun}", blocks, anchor="one-session")


def _rows(recording: Recording, found: Explanation) -> list[DiagramRow]:
    """Return the rows that fit, with one for the end; of many agents, those that had trouble."""
    session = found.session
    rows, _ = rows_of(
        recording,
        request=session["session_id"],
        start=session["start"],
        end=None,
        agent=None,
        fold=False,
        most=None,
    )
    own = set(found.messages["message_id"])  # a later session may have the same id
    rows = [
        row
        for row in rows
        if (row.data["message_id"] in own if row.messages else row.time <= session["time"])
    ]
    troubled = [each.agent for each in found.obstacles]
    agents = list(dict.fromkeys([session["service"], *troubled, *places_of(rows)]))[:_MOST_AGENTS]
    rows = [row for row in rows if places_of([row]).keys() <= set(agents)][:_MOST_ROWS]
    return with_ending(rows, session)
