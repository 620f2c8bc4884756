"""Work that succeeds leaves no reference cycle, which only the garbage collector could free."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from foundation_lab import _core
from tests.core.steady_work import MODELS, WARM_UP, garbage_of
from tests.plain_arguments import SERVICES

PROGRAM = """
from foundation_lab import _core
from tests.core.steady_work import MODELS, garbage_of
print(_core.IS_COMPILED, [name for name in MODELS if garbage_of(name)[0]])
"""


@pytest.mark.parametrize("name", MODELS)
def test_successful_work_leaves_no_garbage(name):
    garbage, sim = garbage_of(name)
    assert garbage == 0
    run = sim.recording
    assert run.events.filter(run.events["time"] > WARM_UP).height >= 30
    assert set(run.work()["outcome"]) == {"ok"}


@pytest.mark.skipif(not _core.IS_COMPILED, reason=_core.DESCRIPTION)
def test_successful_work_leaves_no_garbage_without_the_compiled_core():
    output = subprocess.check_output(
        [sys.executable, "-c", PROGRAM],
        cwd=Path(__file__).parents[2],
        env={**os.environ, "FOUNDATION_LAB_PURE": "1"},
        text=True,
    )
    assert output.strip() == "False []"


def test_a_cycle_in_each_request_is_noticed(monkeypatch):
    def model(sim):
        def tick():
            while True:
                yield 1.0
                cycle = []
                cycle.append(cycle)

        sim.process(tick())

    monkeypatch.setitem(MODELS, "cycles", model)
    assert garbage_of("cycles")[0] >= 29


def test_every_service_has_a_model():
    used = {type(each) for name in MODELS for each in garbage_of(name)[1].components.values()}
    missing = [each for each in SERVICES if not any(issubclass(kind, each) for kind in used)]
    assert not missing, "add a model to MODELS in tests/core/steady_work.py"
