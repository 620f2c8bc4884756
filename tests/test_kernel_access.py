"""The check that `make static` runs for the kernel's private attributes."""

import pytest

from tests.kernel_access import problems


@pytest.fixture
def check(tmp_path):
    def check(code, *, file="services/new.py", hot=(), namesakes=None):
        path = tmp_path / file
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(code, encoding="utf-8")
        return problems(tmp_path, {"a reason": hot}, namesakes or {})

    return check


@pytest.mark.parametrize(
    "code",
    [
        "sim._now",
        "self.sim._anything_new",
        "self._env._ready.append(event)",
        "process._context",
        "wake._waiter = None",
        "del loop.owner._living[process]",
        "getattr(entry, '_waiter', None)",
        "sim.now = 3",
        "before, sim.active_process = 1, None",
        "setattr(sim, 'now', 3)",
        "f'{clock._now}'",
    ],
)
def test_private_use_is_reported_with_its_line(check, code):
    (problem,) = check(f"\n{code}")
    assert "services/new.py:2:" in problem


@pytest.mark.parametrize(
    "code", ["sim.now", "self._value", "self._sim.run()", "sim.__class__", "cache._entries"]
)
def test_public_names_and_other_classes_are_accepted(check, code):
    assert check(code) == []


def test_the_kernel_may_use_its_own_attributes(check):
    assert check("env._now", file="simulation/kernel/new.py") == []


def test_a_hot_function_does_not_excuse_its_neighbour(check):
    code = "def hot():\n    sim._now\ndef cold():\n    sim._now"
    (problem,) = check(code, hot=("services/new.py::hot",))
    assert "new.py:4:" in problem


def test_a_namesake_excuses_only_itself(check):
    (problem,) = check("thread._target\nother._target", namesakes={"services": {"thread._target"}})
    assert "new.py:2:" in problem


def test_an_exception_that_is_not_needed_is_reported(check):
    (problem,) = check("sim.now", hot=("services/new.py",))
    assert "services/new.py" in problem
