"""Decides when an experiment measures journeys, and what their metrics are called.

Journeys need the events of a run, so they are measured only on request, either with
``journeys=True`` or by naming a metric such as ``journeys.p99``. If the model already uses that
name for something else, the name keeps its meaning and the journey metrics start with
``work.journeys``.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Final, Literal, TypeAlias

from foundation_lab.recording.objectives import names
from foundation_lab.recording.work.kinds import JOURNEYS

Wanted: TypeAlias = Literal["always", "unless_taken"] | None
"""Whether runs measure journeys. Only a run can tell whether a model function uses that name."""

QUALIFIED: Final = f"work.{JOURNEYS.name}"
"""The prefix for journey metrics if the plain name is taken."""

SHOWN: Final = ("success", "mean", "p99")
"""The journey metrics in the default table."""

OPTION: Final = "journeys=True (--journeys on the command line)"


def wanted_for(metrics: Iterable[str], taken: Iterable[str] = (), *, is_asked: bool) -> Wanted:
    """Return whether to measure journeys, given the option and the metrics that were named.

    `taken` has the names that the model is known to use for its own work.

    >>> wanted_for(["journeys.web.p99"], is_asked=False)
    'unless_taken'
    >>> wanted_for(["journeys.utilisation", "p99"], is_asked=False) is None
    True
    """
    of_work = [name for name in metrics if is_of_work(name)]
    if is_asked or any(name.startswith(f"{QUALIFIED}.") for name in of_work):
        return "always"
    return "unless_taken" if uses_name(of_work) and not uses_name(taken) else None


def uses_name(taken: Iterable[str]) -> bool:
    """Return whether any name is ``journeys``, or has that as its first segment."""
    return any(re.split(r"[.{]", name)[0] == JOURNEYS.name for name in taken)


def is_of_work(metric: str) -> bool:
    """Return whether a name ends in a metric that all kinds of work have, such as ``p99``."""
    return names.is_of_work(names.split(metric)[1])


def is_plain(metric: str) -> bool:
    """Return whether a name is such a metric without the prefix of a stream."""
    return is_of_work(metric) and not names.split(metric)[0]
