"""Calls that omit `sim`, or pass a keyword-only argument by position."""

from __future__ import annotations

import inspect

import pytest

import foundation_lab
from foundation_lab import Backend, Latency, Simulation, Window, agents, alerting, lab


def needs_a_simulation(value):
    is_plain = inspect.isfunction(value) and not inspect.isgeneratorfunction(inspect.unwrap(value))
    is_class = inspect.isclass(value) and inspect.isfunction(value.__init__)
    return (is_plain or is_class) and [*inspect.signature(value).parameters][:1] in (
        ["sim"],
        ["env"],
    )


def test_every_component_explains_a_missing_simulation():
    public = [
        getattr(module, name) for module in (foundation_lab, agents) for name in module.__all__
    ]
    makers = [*filter(needs_a_simulation, public), alerting.watch]
    assert len(makers) > 40
    unexplained = []
    for make in makers:
        with pytest.raises((TypeError, AttributeError)) as raised:
            make("db")
        if f"{make.__name__}(sim" not in str(raised.value):
            unexplained.append(make.__name__)
    assert not unexplained


@pytest.mark.parametrize(
    ("call", "hint"),
    [
        (lambda: Backend(name="db", service_time=1), r"argument\. .*Backend\(sim, name\)"),
        (lambda: Backend("db", Simulation(), service_time=1), r"got str.*Backend\(sim, name\)"),
        (lambda: Backend(Simulation, "db", service_time=1), "the class Simulation"),
        (lambda: Backend(sim=Simulation(), service_time=1), "missing .* 'name'"),
        (lambda: Backend(Simulation(), "db", 0.1), r"\(sim, name\).*keyword: .*service_time"),
        (lambda: Latency(0.5), "positional.*keyword: .*delay"),
        (lambda: Latency(Simulation(), delay=0.5), "not accept a simulation"),
        (lambda: Window(60, 30), "keyword: duration, start"),
        (lambda: lab.run(lambda sim: sim, until=1), r"Simulation\(seed=seed\)"),
    ],
)
def test_the_error_shows_how_to_make_the_call(call, hint):
    with pytest.raises(TypeError, match=hint):
        call()


def test_a_subclass_that_omits_the_simulation_is_pointed_to_its_base_class():
    class Database(Backend):
        def __init__(self, *arguments):
            super().__init__(*arguments[1:], service_time=1)

    with pytest.raises(TypeError, match=r"Backend\(sim, name\)"):
        Database(Simulation(), "db")


def test_other_errors_keep_their_type():
    with pytest.raises(ValueError, match="name"):
        Backend(Simulation(), "", service_time=1)
