"""The names of metrics that select a part of a stream by its attributes.

``jobs{tenant=gold}.p99`` is about one tenant, and ``jobs{tenant=*}.p99`` stands for such a metric
for each tenant.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from foundation_lab.errors import UnknownName
from foundation_lab.recording.objectives import names
from foundation_lab.recording.objectives.selections import EACH, selected_name, split_selection

if TYPE_CHECKING:
    from collections.abc import Iterable

    from foundation_lab.recording.objectives.selections import Selection

ONLY_OF_WORK: Final = "only the metrics of a stream, such as p99 or error_rate, have attributes"
ONLY_IN_EVENTS: Final = "selecting by attribute needs keep: events"

COMPLEMENTS: Final = {"success": "error_rate", "error_rate": "success"}
"""An upper limit on one of these keys is a lower limit on the other."""


def selection_in(name: str) -> Selection:
    """Return the attributes that a metric selects."""
    return split_selection(names.split(name)[0])[1] if "{" in name else ()


def is_for_each(name: str) -> bool:
    """Return whether a metric has a ``*``."""
    return any(value == EACH for _, value in selection_in(name))


def family_of(name: str) -> str:
    """Return the metric for each value of the attributes that a metric selects.

    >>> family_of("jobs{tenant=gold}.p99"), family_of("jobs.p99")
    ('jobs{tenant=*}.p99', 'jobs.p99')
    """
    whose, key = names.split(name)
    whole, where = split_selection(whose)
    return names.join(selected_name(whole, tuple((each, EACH) for each, _ in where)), key)


def covers(general: str, stream: str) -> bool:
    """Return whether a stream is one of the parts that another name means.

    >>> covers("jobs{tenant=*}", "jobs{tenant=a}"), covers("jobs{tenant=*}", "jobs{tenant=}")
    (True, False)
    """
    (whole, wanted), (other, where) = split_selection(general), split_selection(stream)
    values = dict(where)
    if whole != other or values.keys() != dict(wanted).keys():
        return False
    return all(
        values[name] is not None if value == EACH else values[name] == value
        for name, value in wanted
    )


def is_overridden(
    general: str, metric: str, *, is_upper: bool, upper: Iterable[str], lower: Iterable[str]
) -> bool:
    """Return whether one of the values of a limit with a ``*`` has a more particular limit.

    Args:
        general: The metric with the ``*``.
        metric: That metric for one value.
        is_upper: Whether the limit is an upper one.
        upper: The metrics of all upper limits.
        lower: The metrics of all lower limits.
    """
    whose, key = names.split(metric)
    same_side, other_side = (upper, lower) if is_upper else (lower, upper)
    rivals = [name for name in same_side if names.is_same_key(key, names.split(name)[1])]
    rivals += [name for name in other_side if names.split(name)[1] == COMPLEMENTS.get(key)]
    return any(
        _stars(name) < _stars(general) and covers(names.split(name)[0], whose) for name in rivals
    )


def require_selectable(name: str) -> None:
    """Raise `ValueError` if a metric of a resource or a protocol selects by attribute."""
    key = names.split(name)[1]
    if selection_in(name) and names.unit_of(key) and not names.is_of_work(key):
        raise ValueError(f"Cannot measure {name!r}: {ONLY_OF_WORK}.")


def require_valid(name: str) -> None:
    """Raise `UnknownName` if a name with braces has an unknown key, or selects no value."""
    if selection_in(name):
        names.require_known(name)
    elif match := re.search(r"(?<!/)\{(\w+)\}", name):
        meant = names.canonical(name.replace(match[0], f"{{{match[1]}=*}}"))
        raise UnknownName(f"Unknown metric {name!r}. For each {match[1]}, use {meant!r}.")


def _stars(name: str) -> int:
    return sum(value == EACH for _, value in selection_in(name))
