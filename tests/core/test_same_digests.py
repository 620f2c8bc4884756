import os
import subprocess
import sys
from pathlib import Path

import pytest

from foundation_lab import _core

SCENARIOS = sorted((Path(__file__).parents[2] / "scenarios").glob("*.yaml"))

PROGRAM = """
import sys
from foundation_lab import _core, lab
from foundation_lab.scenario.load import load_scenario

print(_core.IS_COMPILED)
for path in sys.argv[2:]:
    until = min(float(sys.argv[1]), load_scenario(path).horizon)
    print(path, lab.run(load_scenario(path, until=until, keep="events")).digest)
"""


@pytest.mark.timeout(600)
@pytest.mark.skipif(not _core.IS_COMPILED, reason=_core.DESCRIPTION)
def test_shipped_scenarios_have_the_same_digests_with_and_without_the_compiled_core():
    """The runs end after 40 virtual seconds; `DIGESTS_UNTIL=inf` compares whole runs."""
    compiled, pure = (
        subprocess.check_output(
            [sys.executable, "-c", PROGRAM, os.environ.get("DIGESTS_UNTIL", "40"), *SCENARIOS],
            env={**os.environ, "FOUNDATION_LAB_PURE": choice},
            text=True,
        ).splitlines()
        for choice in "01"
    )
    assert (compiled[0], pure[0]) == ("True", "False")
    assert len(pure) == len(SCENARIOS) + 1 > 10
    assert compiled[1:] == pure[1:]
