"""Representations of a simulation as text and as HTML."""

from __future__ import annotations

import html
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from foundation_lab.simulation.engine import Simulation


def line(sim: Simulation) -> str:
    """Return one line: name, seed, time and number of events."""
    return (
        f"<Simulation {sim.name!r} seed={sim.seed} t={sim.now:g} s, {sim.recorder.rows:,} events>"
    )


def page(sim: Simulation) -> str:
    """Return the content of `line` as HTML, with a table of the components and their states."""
    rows = "".join(
        f"<tr><td style='text-align:left'>{html.escape(component.name)}</td>"
        f"<td style='padding:.5em;text-align:left'>{html.escape(component.kind)}</td>"
        f"<td style='text-align:left'>{html.escape(component.status)}</td></tr>"
        for component in sim.components.values()
    )
    return (
        f"<div><b>Simulation</b> {html.escape(sim.name)} &middot; seed {sim.seed} &middot; "
        f"t = {sim.now:g} s &middot; {sim.recorder.rows:,} events"
        "<table><thead><tr><th style='text-align:left'>name</th>"
        "<th style='padding:.5em;text-align:left'>kind</th>"
        "<th style='text-align:left'>state</th></tr>"
        f"</thead><tbody>{rows}</tbody></table></div>"
    )
