"""The cautions that a recording stores about events and values that it lacks."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.prose import code
from foundation_lab.recording.manifest.schema import Caution
from foundation_lab.recording.texts.secrets import without_secrets
from foundation_lab.telemetry.losses import MOST_EXAMPLES

if TYPE_CHECKING:
    from collections.abc import Iterable

    from foundation_lab.telemetry.losses import Losses

_LONGEST_NAME: Final = 80
"""The number of characters to show of a name, which may be a whole SQL statement."""


def cautions_on(losses: Losses | None) -> tuple[Caution, ...]:
    """Return a caution for each kind of loss. Reports show them, so they quote no values."""
    if losses is None:
        return ()
    found = []
    if losses.dropped:
        text = f"{_were(losses.dropped, 'invalid event')} not recorded{_examples(losses.names)}"
        advice = (
            "use fixed, one-line event names without a query string, and rename any field called "
            "`time`, `event`, `process`, `sequence` or `cause`"
        )
        found.append(Caution("dropped_events", text, advice))
    if nulls := losses.nulls.copy():
        fields = _examples(f"{event}.{field}" for event, field in nulls)
        text = f"{_were(sum(nulls.values()), 'value')} recorded as null{fields}"
        advice = "emit one type per field, such as `float` or `str`"
        found.append(Caution("null_values", text, advice))
    return tuple(found)


def _were(count: int, noun: str) -> str:
    return f"1 {noun} was" if count == 1 else f"{count:,} {noun}s were"


def _examples(names: Iterable[str]) -> str:
    shown = [code(without_secrets(name)[:_LONGEST_NAME]) for name in list(names)[:MOST_EXAMPLES]]
    return f" ({', '.join(dict.fromkeys(shown))})" if shown else ""
