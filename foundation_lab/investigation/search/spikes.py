"""Spikes: brief slowdowns that must not pass for the main incident.

Many busy systems are slow for some seconds every few minutes. Such a spike may delay more requests
than a fault of one service does in minutes, and some service is always the slowest in it.
"""

from __future__ import annotations

import math
from dataclasses import replace
from typing import Final

from foundation_lab.investigation.search import signals
from foundation_lab.investigation.search.incidents import EpisodeGroup
from foundation_lab.investigation.search.windows import SignalTable

FEWEST_RECURRENCES: Final = 3
"""Something counts as recurring if it happens this many times; twice may be a coincidence."""

_BRIEF: Final = 60.0
"""The greatest length of a spike, in seconds. Spikes in real traces lasted up to 44 s."""

OUTLASTING: Final = 3
"""The main incident must be this many times as long as a spike. The search may find only a third of
a fault, so periods that differ less can come from faults of the same length."""

_OUTAGE: Final = math.log(20)
"""A larger rise of latency is as bad as an outage, however brief. The value is a convention."""

_FAR_WORSE: Final = 10
"""A spike stands out if it does so many times the harm of each other one; a convention."""


def rank_incidents(changes: list[EpisodeGroup], table: SignalTable) -> list[EpisodeGroup]:
    """Return the incidents among some changes, with spikes marked and after any long incident.

    A brief slowdown is a spike if there is a far longer incident, or if there are several of them.
    """
    incidents = [each for each in changes if each.kind == "incident"]
    spikes = [] if table.step else list(filter(_is_brief_slowdown, incidents))
    longest = max((each.period.length for each in incidents), default=0.0)
    outlasted = [each for each in spikes if longest > max(_BRIEF, OUTLASTING * each.period.length)]
    if len(spikes) < FEWEST_RECURRENCES:
        spikes = outlasted
    marked = [replace(each, is_spike=each in spikes) for each in incidents]
    return sorted(marked, key=lambda each: each.is_spike) if outlasted else marked


def is_usual_spike(incident: EpisodeGroup, incidents: list[EpisodeGroup], occasions: int) -> bool:
    """Return whether an incident is a spike that neither recurs nor stands out from the others."""
    if not incident.is_spike or occasions >= FEWEST_RECURRENCES:
        return False
    others = [each.harm for each in incidents if each.is_spike and each is not incident]
    return not others or incident.harm <= _FAR_WORSE * max(others)


def _is_brief_slowdown(incident: EpisodeGroup) -> bool:
    seen = [each for each in incident.episodes if each.signal in signals.SEEN_BY_USERS]
    is_outage = any(
        each.signal is not signals.LATENCY or (each.rise >= _OUTAGE and not each.name)
        for each in seen
    )
    is_slowdown = incident.lead.signal in {signals.LATENCY, signals.OWN_TIME}
    return is_slowdown and not is_outage and incident.period.length <= _BRIEF
