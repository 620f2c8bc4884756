"""Checks on recorded events agree with live ones about enums."""

import http
from enum import Enum, Flag, StrEnum
from functools import partial
from itertools import count
from operator import is_

import pytest

from foundation_lab import Simulation, lab
from foundation_lab.testing import assert_event, eventually, judge, monitor

Light = Enum("Light", "RED GREEN")
Lane = StrEnum("Lane", "BUS CAR")
Turn = Flag("Turn", "LEFT RIGHT")
STOPPING = {Light.RED}


def is_stopping(light):
    return light in STOPPING


def same_as(member):
    return lambda value: value is member


def is_red_on_a_trunk_road(road, light):
    return road.startswith("A") and light is Light.RED


def named_like(member):
    return lambda text: member.name in text


def emitting(sim, values):
    for value in values:
        sim.telemetry.emit("signal.set", value=value)
    return sim


@pytest.mark.parametrize(
    ("emitted", "fields", "holds"),
    [
        ([Light.RED], {"value": Light.RED}, True),
        ([Light.RED], {"value": Light.GREEN}, False),
        ([Light.RED], {"value": Light}, True),
        (["off", Light.RED], {"value": Light.RED}, True),
        (["Light.RED"], {"value": Light.RED}, False),
        ([Light.RED], {"value": lambda light: light != Light.RED}, False),
        ([Light.RED], {"value": same_as(Light.RED)}, True),
        ([Light.RED], {"value": partial(is_, Light.RED)}, True),
        ([Light.RED], {"value": STOPPING.__contains__}, True),
        ([Light.RED], {"where": lambda event: is_stopping(event["value"])}, True),
        ([[Light.RED]], {"value": lambda lights: any(each is Light.RED for each in lights)}, True),
        ([{"north": Light.RED}], {"value": {"north": Light.RED}}, True),
        ([Turn.LEFT | Turn.RIGHT], {"value": Turn.LEFT | Turn.RIGHT}, True),
        ([Lane.BUS], {"value": same_as(Lane.BUS)}, True),
        (['"bus"'], {"value": Lane.BUS}, False),
        ([http.HTTPStatus.GONE], {"value": lambda status: status is http.HTTPStatus.GONE}, True),
    ],
)
def test_judge_agrees_with_monitor(emitted, fields, holds):
    sim, rule = Simulation(), eventually("signal.set", **fields)
    watching = monitor(sim, rule).attach()
    emitting(sim, emitted)
    assert [watching.verdicts()[0].holds, judge(sim.recording, rule)[0].holds] == [holds, holds]


def test_a_saved_run_matches_the_member_and_also_its_text(tmp_path):
    emitting(Simulation(), [Light.RED]).recording.save(tmp_path / "run")
    rules = [eventually("signal.set", value=value) for value in (Light.RED, "Light.RED")]
    assert [each.holds for each in judge(lab.load(tmp_path / "run"), *rules)] == [True, True]


def test_an_assertion_on_past_events_matches_the_member():
    sim = emitting(Simulation(), [Light.GREEN, Light.RED])
    with assert_event(sim, "signal.set", value=Light.RED, since=0) as found:
        pass
    assert found.record.sequence == 1


@pytest.mark.parametrize(
    ("emitted", "matcher"),
    [
        (Light.RED, lambda text: text == str(Light.RED)),
        (Light.RED, lambda text: text == f"{Light.RED}"),
        (Light.RED, lambda text: text.endswith(Light.RED.name)),
        (Light.RED, named_like(Light.RED)),
        (410, lambda status: status.hex() and status == http.HTTPStatus.GONE.value),
        (Light.RED, lambda text: text == "%s" % Light.RED),  # noqa: UP031
        (Light.RED, lambda text, red=Light.RED: text == str(red)),
        (Light.RED, lambda text, red=Light.RED: text == f"{red}"),
        (Light.RED, lambda text: text in [str(light) for light in Light]),
        (Light.RED, lambda text: text in map(str, Light)),
        (Light.RED, lambda text: text[6:] in Light.__members__),
        (Light.RED, lambda text: Light[text.split(".")[1]] is Light.RED),
        (Light.RED, lambda STOPPING: STOPPING == "Light.RED"),  # noqa: N803
        (Light.RED, lambda text, STOPPING="Light.RED": text == STOPPING),  # noqa: N803
    ],
    ids=map(str, count()),
)
def test_a_predicate_that_converts_the_member_gets_the_recorded_value(emitted, matcher):
    run = emitting(Simulation(), [emitted]).recording
    assert judge(run, eventually("signal.set", value=matcher))[0].holds


@pytest.mark.parametrize(
    "matcher",
    [
        lambda light, red=Light.RED: light is red,
        lambda light, red=Light.RED, name="": red is light and not str(name),
        lambda light, *, red=Light.RED: light is red,
        lambda light: any(light is each for each in Light),
        lambda light: light is Light.RED and str(light) == "Light.RED",
        lambda light: light is Light.RED and light.name.startswith("R"),
        lambda light, road="A1": road.startswith("A") and light is Light.RED,
        lambda light: is_(light, Light.RED),
        lambda light: is_red_on_a_trunk_road("A1", light),
    ],
    ids=map(str, count()),
)
def test_a_predicate_that_handles_other_text_still_gets_the_member(matcher):
    run = emitting(Simulation(), [Light.RED]).recording
    assert judge(run, eventually("signal.set", value=matcher))[0].holds
