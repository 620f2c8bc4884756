"""The figures of a queueing model as a table."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from foundation_lab.documents.card import Card
from foundation_lab.documents.table import Table
from foundation_lab.units.values import NUMBER, PER_SECOND, SECONDS, SHARE

if TYPE_CHECKING:
    from foundation_lab.documents.blocks import Block

_UNITS: Final = {
    **dict.fromkeys(("mean_time", "mean_wait"), SECONDS),
    **dict.fromkeys(("mean_number", "mean_waiting"), NUMBER),
    "throughput": PER_SECOND,
}
"""All other figures are probabilities or the utilisation."""


def steady_state_of(figures: Any, queue: str) -> list[Block]:
    """Return a named tuple of figures, under a headline that names its kind of queue."""
    table = Table.of({name: _UNITS.get(name, SHARE) for name in figures._fields}, [figures])
    return Card(f"The steady state of {queue}, by theory.", table).blocks()
