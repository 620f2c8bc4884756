"""Names for faults, both for display and as values in dataframes."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.prose import code
from foundation_lab.telemetry.fault_kinds import traits_of
from foundation_lab.units.formatting import first_few, joined

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

_MOST_TARGETS: Final = 4

_BETWEEN_SIDES: Final = " | "
_MOST_NAMES: Final = 3
"""The agents of a side, and the sides of a partition, that are all named."""


def name_faults(faults: Iterable[tuple[str, str]]) -> str:
    """Name faults, given as pairs of kind and target. Each kind is named once.

    Targets are in backticks; use `prose.plain` for a plot or a table cell.

    >>> name_faults([("error_rate", "payments")])
    '`payments` errors'
    >>> name_faults([("crash", "ann"), ("outage", "db"), ("crash", "cy"), ("crash", "ann")])
    '`ann` and `cy` crash, `db` outage'
    >>> name_faults([("partition", "a | b, c"), ("partition", "b | a, c")])
    '2 partitions'
    """
    names = []
    for kind, targets in _targets_by_kind(faults).items():
        if targets[1:] and any(_BETWEEN_SIDES in target for target in targets):
            names.append(f"{len(targets):,} {noun_of_fault(kind)}s")  # lists of lists do not read
        else:
            names.append(f"{_listed(list(map(code, targets)))} {noun_of_fault(kind)}")
    return ", ".join(names)


def sides_text(sides: Sequence[Sequence[str]]) -> str:
    """Name the sides of a partition, in few enough words for a headline.

    >>> sides_text([["n1", "n2"], ["n0", "n3", "c1", "c2"]])
    'n1, n2 | n0 and 3 more'
    """
    texts = (first_few(side, 1 if side[_MOST_NAMES:] else _MOST_NAMES) for side in sides)
    return first_few(texts, _MOST_NAMES, _BETWEEN_SIDES)


def fault_labels(faults: Iterable[tuple[str, str]]) -> list[str]:
    """Return the dataframe value for each kind of fault. Users' programs filter on these.

    >>> fault_labels([("error_rate", "payments"), ("cpu_stress", "a"), ("cpu_stress", "b")])
    ['errors of payments', 'CPU stress on a and b']
    """
    return [
        f"{noun_of_fault(kind)} {traits_of(kind).preposition} {_listed(targets)}"
        for kind, targets in _targets_by_kind(faults).items()
    ]


def _targets_by_kind(faults: Iterable[tuple[str, str]]) -> dict[str, list[str]]:
    targets: dict[str, list[str]] = {}
    for kind, target in dict.fromkeys(faults):
        targets.setdefault(kind, []).append(target)
    return targets


def noun_of_fault(kind: str) -> str:
    """Return the word for a kind of fault, such as "slowdown"."""
    return traits_of(kind).noun or kind.replace("_", " ")


def _listed(names: Sequence[str]) -> str:
    return joined(names) if len(names) <= _MOST_TARGETS else first_few(names, _MOST_TARGETS - 1)
