"""The numbers of the systems that are tried."""

import os

import pytest

from tests.verdicts.case import FAMILIES

USUAL = 34
NUMBERS = range(*map(int, os.environ.get("RANDOM_SYSTEMS", f"0:{USUAL}").split(":")))
ONCE_MISJUDGED = (
    48,  # most of the waiting is at the workers of replicas
    73,  # a consumer hangs soon after it has handled a few very old messages
    80,  # the last jobs are quick by chance, which makes the earlier ones look slow
    100,  # two jobs are slow by chance just after a backlog has cleared
    107,  # no request begins between the end of the faults and the first calm one
    124,  # one request is slow after a pause, during which a fallback answered at once
    137,  # a pause causes one further election, which succeeds
    165,  # instant heartbeats after a pause make the run without it a slight regression
    348,  # the requests that an earlier episode lost are still in flight
    358,  # the harmed requests wait for a token before they reach their endpoint
    434,  # the timeouts of a pool hide the requests that were lost
    495,  # a request is slow by chance a few seconds after the breaker has closed
    643,  # a fallback serves all requests, with the usual mean latency but a higher median
    668,  # a retry storm clears half a minute before the end
    737,  # the first heartbeats take no time, and are part of the baseline
    756,  # one request is lost just before one of two hosts hangs for a while
    867,  # lost requests are still waiting when the next fault begins, and time out later
    5495,  # two thirds of the heartbeats stay away, which is just within the noise at the end
    6011,  # late bids end a failed tender again
    6019,  # a breaker refuses requests before they reach a route
    7008,  # the rerun without an outage succeeds only after the end
)

MILD = range(NUMBERS.start // 3, NUMBERS.stop // 3)
QUICK_MILD = (0, 31)
"""These run by default: background errors with three clients; a late recovery, and agents."""

ONCE_MISJUDGED_MILD = (
    215,  # the eight requests of a rare client's baseline are quick by chance
    229,  # a backlog delays only three requests after a pause
    287,  # requests are slow by chance long after a fault that only made them fail
    304,  # two votes fail by chance half a minute after a fault
    2673,  # one request never ends, among ordinary failures and a late success
)


HARSH_SYSTEMS = sorted({*NUMBERS, *ONCE_MISJUDGED})
MILD_SYSTEMS = [
    *QUICK_MILD,
    *(
        pytest.param(number, marks=pytest.mark.trials)
        for number in sorted({*MILD, *ONCE_MISJUDGED_MILD} - {*QUICK_MILD})
    ),
]

_FIRST, _LAST = (int(end) // 10 for end in os.environ.get("RANDOM_SYSTEMS", "0:10").split(":"))
FEW_OF_EACH_FAMILY = sorted(
    {
        *((family, number) for family in FAMILIES for number in range(_FIRST, _LAST)),
        ("mild", 3),  # one fault on several agents
        ("harsh", 1),  # journeys that outlast requests
    }
)
