"""No result of `analytics` loses a column or a field that a release gave it.

``result_columns.json`` has, for each function, input and option, the names that versions 0.2.0 to
0.6.0 returned.
"""

import json
from pathlib import Path

import pytest

from foundation_lab import analytics, lab

RELEASED = json.loads((Path(__file__).parent / "result_columns.json").read_bytes())
OPTIONS = {
    "plain": {},
    "column": {"column": "duration"},
    "by service": {"by": "service"},
    "window": {"window": 5},
}


@pytest.fixture(scope="module")
def inputs():
    early = ["faults[0].start=30", "faults[0].duration=10"]
    early += ["faults[1].start=40", "faults[1].duration=5"]
    services = lab.run("failing_database", until=50, overrides=early, progress=False)
    votes = lab.run("agents_vote", until=120, progress=False)
    return {"services": services, "votes": votes, "requests": analytics.requests(services.calls)}


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("function", RELEASED)
def test_result_has_its_released_columns(inputs, function):
    for call, names in RELEASED[function].items():
        given, option = call.split(", ")
        result = getattr(analytics, function)(inputs[given], **OPTIONS[option])
        present = getattr(result, "columns", None) or dir(result)
        assert [name for name in names.split() if name not in present] == [], call
