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
_MOST_ON_A_SIDE: Final = 3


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
    """Name the sides of a partition. A large one is counted, after the others.

    >>> sides_text([["a"], ["b", "c"]]), sides_text([["a", "b", "c", "d"], ["e"]])
    ('a | b, c', 'e | 4 others')
    """
    *smaller, largest = sorted(sides, key=len)
    if len(largest) <= _MOST_ON_A_SIDE:
        return _BETWEEN_SIDES.join(map(", ".join, sides))
    named = (first_few(side, _MOST_ON_A_SIDE) for side in smaller)
    return _BETWEEN_SIDES.join([*named, f"{len(largest):,} others"])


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
