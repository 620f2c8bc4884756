import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from foundation_lab import _core

SCENARIOS = sorted((Path(__file__).parents[2] / "scenarios").glob("*.yaml"))

SHORTER = {"fan_out": 10, "hedging_at_the_tail": 5}
"""The seconds of scenarios that have many requests, and in which nothing changes with time."""

PROGRAM = """
import json, sys
from foundation_lab import _core, lab
from foundation_lab.scenario.load import load_scenario

print(_core.IS_COMPILED)
for path, seconds in json.loads(sys.argv[1]).items():
    scenario = load_scenario(path, keep="events")
    print(path, lab.run(scenario, until=min(seconds, scenario.horizon)).digest)
"""


@pytest.mark.timeout(600)
@pytest.mark.skipif(not _core.IS_COMPILED, reason=_core.DESCRIPTION)
def test_shipped_scenarios_have_the_same_digests_with_and_without_the_compiled_core():
    """The runs end after 40 virtual seconds; `DIGESTS_UNTIL=inf` compares whole runs."""
    given = os.environ.get("DIGESTS_UNTIL")
    seconds = {str(path): float(given or SHORTER.get(path.stem, 40)) for path in SCENARIOS}
    compiled, pure = (
        subprocess.check_output(
            [sys.executable, "-c", PROGRAM, json.dumps(seconds)],
            env={**os.environ, "FOUNDATION_LAB_PURE": choice},
            text=True,
        ).splitlines()
        for choice in "01"
    )
    assert (compiled[0], pure[0]) == ("True", "False")
    assert len(pure) == len(SCENARIOS) + 1 > 10
    assert compiled[1:] == pure[1:]
