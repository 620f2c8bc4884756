"""Representations of a simulation as text and as HTML."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from foundation_lab.simulation.engine import Simulation


def line(sim: Simulation) -> str:
    """Return one line: name, seed, time and number of events."""
    return (
        f"<Simulation {sim.name!r} seed={sim.seed} t={sim.now:g} s, {sim.recorder.rows:,} events>"
    )


def page(sim: Simulation) -> str:
    """Return the `line` as HTML, with a table of the components and their states."""
    from foundation_lab.documents import blocks, html, table  # noqa: PLC0415  (slow to load)

    rows = [(each.name, each.kind, each.status) for each in sim.components.values()]
    components = table.Table.of(dict.fromkeys(("name", "kind", "state")), rows)
    heading = blocks.Paragraph([line(sim)[1:-1]], blocks.Role.HEADLINE)
    return html.for_notebook([heading, components])
