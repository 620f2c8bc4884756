"""A call that a hint names gives no warning, whatever the kind of the recording."""

import re
import warnings

import pytest

from foundation_lab import analytics, lab
from foundation_lab._interface.suggestions import _ANSWERS, _OF_ALL_CALLS
from tests.analytics.kinds import KINDS

CALL = re.compile(
    r"(?:analytics\.\w+|lab\.(?:percentiles|histogram|trends))"
    r"\(run(?:\.work\(\))?(?:, (?:\w+=)?(?:'\w+'|\d+))*\)"
)


def hint_of(guess, *arguments, **keywords):
    with pytest.raises((AttributeError, TypeError)) as refusal:
        guess(*arguments, **keywords)
    return str(refusal.value)


@pytest.mark.parametrize("kind", ["nested", "traces", "agents", "broker", "simpy_model"])
def test_the_analyses_that_hints_name_do_not_warn(kind):
    run = KINDS[kind]()
    guesses = [name for name in (*_ANSWERS, *_OF_ALL_CALLS) if not hasattr(run, name)]
    hints = [hint_of(getattr, run, name) for name in guesses]
    hints += [
        hint_of(analytics.percentiles, run, window=10),
        hint_of(analytics.histogram, run, window=10),
        hint_of(analytics.trend, run, by="service"),
    ]
    if kind not in {"nested", "traces"}:
        hints = [hint for hint in hints if "require synchronous calls" not in hint]
    calls = sorted(set(CALL.findall(" ".join(hints))))
    assert len(calls) > len(_OF_ALL_CALLS)
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        for call in calls:
            eval(call, {"analytics": analytics, "lab": lab, "run": run})
    assert [str(each.message) for each in caught] == []


@pytest.mark.parametrize("kind", ["nested", "traces"])
def test_the_remedy_for_nested_calls_does_not_warn_again(kind):
    run = KINDS[kind]()
    with pytest.warns(UserWarning, match="by='service'") as caught:
        analytics.percentiles(run)
    rows = analytics.incoming(run) if "incoming(" in str(caught[0].message) else run
    assert analytics.percentiles(rows, by="service")["count"].sum() == len(analytics.incoming(run))
