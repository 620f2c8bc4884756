"""Properties of a run: the same verdict live and on the recording, each with a counterexample."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Any

import pytest
from hypothesis import given, strategies as st

from foundation_lab.errors import UnknownName
from foundation_lab.simulation.engine import Simulation
from foundation_lab.testing import (
    SweepVerdicts,
    always,
    bind,
    eventually,
    judge,
    leads_to,
    monitor,
    never,
    never_after,
    settings,
    sometimes,
    step,
)
from tests.testing.world import Ping, says

if TYPE_CHECKING:
    from foundation_lab.testing.monitoring.machines import Property, Verdict
    from foundation_lab.testing.monitoring.monitors import Judgement


def run(*properties: Property, said: list[tuple[float, str]], until: float | None = None) -> Any:
    """Return the verdicts on a run that emits each text after a delay in seconds."""
    sim = Simulation(seed=16, name="properties")
    watching = monitor(sim, *properties).attach()
    sim.process(says(sim, *said))
    sim.run(until)
    live = watching.verdicts()
    recorded = judge(sim.recording, *properties)
    assert list(live) == list(recorded)
    return live


def verdict(prop: Property, *said: tuple[float, str], until: float | None = None) -> Verdict:
    found: list[Verdict] = run(prop, said=list(said), until=until)
    return found[0]


@pytest.mark.parametrize("within", [-1.0, math.nan, None])
def test_an_invalid_timeout_is_refused_at_once(within: Any) -> None:
    with pytest.raises(ValueError, match="non-negative number of seconds"):
        eventually(Ping, within=within)
    with pytest.raises(ValueError, match="non-negative number of seconds"):
        leads_to(Ping, Ping, within=within)


# -- always and never ----------------------------------------------------------------------------


def test_always_checks_every_event_of_its_name() -> None:
    fine = verdict(always(Ping, text=lambda text: text < "c"), (1.0, "a"), (1.0, "b"))
    assert (fine.holds, fine.hits) == (True, 2)
    bad = verdict(always(Ping, text=lambda text: text < "c"), (1.0, "a"), (1.0, "c"), (1.0, "d"))
    assert (bad.holds, bad.hits, bad.why) == (False, 2, "text is 'c'")
    assert [record.time for record in bad.counterexample] == [2.0]


def test_always_accepts_a_predicate_on_all_records() -> None:
    assert verdict(always(lambda record: record.time < 3.0), (1.0, "a"), (1.0, "b")).holds
    bad = verdict(always(lambda record: record.time < 2.0), (1.0, "a"), (1.0, "b"))
    assert bad.why == "the predicate does not hold"


def test_always_requires_a_condition() -> None:
    with pytest.raises(ValueError, match="has no condition to check"):
        always(Ping)
    with pytest.raises(UnknownName):
        always(Ping, txet="a")


def test_a_violated_never_shows_the_event() -> None:
    assert verdict(never(Ping, text="c"), (1.0, "a")).holds
    bad = verdict(never(Ping, text="c"), (1.0, "c"))
    assert (bad.holds, bad.why, bad.counterexample[0].time) == (False, "it happened", 1.0)


# -- eventually ----------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("within", "at", "holds"),
    [(2.0, 2.0, True), (2.0, 2.000000001, False), (math.inf, 99.0, True)],
)
def test_eventually_includes_the_deadline(within: float, at: float, *, holds: bool) -> None:
    assert verdict(eventually(Ping, text="b", within=within), (at, "b")).holds is holds


def test_eventually_is_violated_when_the_run_ends_without_it() -> None:
    bad = verdict(eventually(Ping, text="b", within=9.0), (1.0, "a"), until=3.0)
    assert (bad.holds, bad.why) == (False, "it had not happened when the run ended at t=3")


# -- never_after ---------------------------------------------------------------------------------


def test_never_after_allows_earlier_events() -> None:
    closed = never_after((Ping, {"text": "closed"}), (Ping, {"text": "call"}))
    assert verdict(closed, (1.0, "call"), (1.0, "closed")).holds
    bad = verdict(closed, (1.0, "call"), (1.0, "closed"), (1.0, "call"))
    assert [record.time for record in bad.counterexample] == [2.0, 3.0]
    assert bad.why == "it happened after it"


def test_an_event_does_not_follow_itself() -> None:
    once = never_after(Ping, Ping)
    assert verdict(once, (1.0, "a")).holds
    assert not verdict(once, (1.0, "a"), (1.0, "b")).holds


def test_never_after_compares_events_with_equal_bindings() -> None:
    again = never_after((Ping, {"text": bind("t")}), (Ping, {"text": bind("t")}))
    assert verdict(again, (1.0, "a"), (1.0, "b"), (1.0, "c")).holds
    assert not verdict(again, (1.0, "a"), (1.0, "b"), (1.0, "a")).holds


# -- leads_to ------------------------------------------------------------------------------------


def answered(within: float = math.inf) -> Property:
    return leads_to((Ping, {"text": "ask"}), (Ping, {"text": "answer"}), within=within)


def test_one_response_satisfies_all_triggers_before_it() -> None:
    fine = verdict(answered(), (1.0, "ask"), (1.0, "ask"), (1.0, "answer"))
    assert (fine.holds, fine.hits, fine.left_open) == (True, 2, 0)


@pytest.mark.parametrize(("delay", "holds"), [(2.0, True), (2.000000001, False)])
def test_leads_to_includes_the_deadline(delay: float, *, holds: bool) -> None:
    found = verdict(answered(2.0), (0.0, "ask"), (delay, "answer"))
    assert found.holds is holds
    if not holds:
        assert found.why == "nothing followed it by t=2"


def test_leads_to_leaves_unexpired_cases_open() -> None:
    fine = verdict(answered(2.0), (1.0, "ask"), (1.0, "else"), until=3.0)
    assert (fine.holds, fine.left_open) == (True, 1)
    bad = verdict(answered(2.0), (1.0, "ask"), (9.0, "else"), until=3.5)
    assert (bad.holds, bad.why) == (False, "nothing followed it by t=3")


def test_leads_to_without_a_limit_fails_at_the_end() -> None:
    bad = verdict(answered(), (1.0, "ask"))
    assert (bad.holds, bad.why) == (False, "nothing followed it")


def test_an_invalid_duration_is_refused() -> None:
    with pytest.raises(ValueError, match="non-negative number of seconds"):
        monitor(Simulation(), answered(-1.0)).attach()


def test_leads_to_matches_followers_by_bound_values() -> None:
    replied = leads_to(
        step("shop.sent", id=bind("id")), step("shop.got", id=bind("id")), within=5.0
    )
    sim = Simulation(seed=17)
    with pytest.raises(AssertionError) as caught, monitor(sim, replied):  # noqa: PT012
        sim.telemetry.emit("shop.sent", metadata={"id": "a"})
        sim.telemetry.emit("shop.sent", metadata={"id": "b"})
        sim.telemetry.emit("shop.got", metadata={"id": "b"})
        sim.run(until=9.0)
    assert str(caught.value).startswith(
        "1 of 1 properties do not hold\n"
        "shop.sent(id=bind('id')) leads to shop.got(id=bind('id')) within 5 s: "
        "nothing followed it by t=5\n"
        "  #0 t=0 shop.sent(id='a') by main\n"
        "no processes are waiting\n"
        "seed 17, 'simulation' at t=9\n"
    )


# -- live and recorded ---------------------------------------------------------------------------

ALL = (
    always(Ping, text=lambda text: text != "d"),
    never(Ping, text="e"),
    eventually(Ping, text="c", within=4.0),
    never_after((Ping, {"text": "a"}), (Ping, {"text": "b"})),
    never_after((Ping, {"text": bind("t")}), (Ping, {"text": bind("t")})),
    leads_to((Ping, {"text": "a"}), (Ping, {"text": "c"}), within=2.0),
    leads_to((Ping, {"text": "b"}), (Ping, {"text": "a"})),
    sometimes(Ping, text="d"),
)


@pytest.mark.filterwarnings("ignore::foundation_lab.testing.VacuousWait")
@given(
    st.lists(st.tuples(st.sampled_from([0.0, 1.0, 2.5]), st.sampled_from("abcde")), max_size=8),
    st.sampled_from([None, 3.0, 7.0]),
)
def test_live_and_recorded_runs_get_the_same_verdict(
    said: list[tuple[float, str]], until: float | None
) -> None:
    run(*ALL, said=said, until=until)


def test_a_judgement_on_a_recording_names_the_run() -> None:
    sim = Simulation(seed=18, name="shop")
    sim.process(says(sim, (1.0, "e")))
    sim.run()
    judgement: Judgement = judge(sim.recording, never(Ping, text="e"), always(Ping, text="e"))
    assert [one.holds for one in judgement] == [False, True]
    with pytest.raises(AssertionError) as caught:
        judgement.check()
    assert str(caught.value) == (
        "1 of 2 properties do not hold\n"
        "never kit.ping(text='e'): it happened\n"
        "  #0 t=1 kit.ping(text='e', tags=()) by says\n"
        "seed 18, 'shop', recorded until t=1"
    )


# -- monitors ------------------------------------------------------------------------------------


def test_a_monitor_can_stop_the_run_at_the_first_violation() -> None:
    sim = Simulation(seed=19)
    watching = monitor(sim, never(Ping, text="b"), stop=True).attach()
    sim.process(says(sim, (1.0, "a"), (1.0, "b"), (1.0, "c")))
    sim.run()
    assert sim.now == 2.0
    watching.detach()
    assert sim.telemetry.handlers() == []
    assert [one.why for one in watching.verdicts()] == ["it happened"]  # they remain


def test_a_monitor_without_telemetry_raises() -> None:
    sim = Simulation(seed=19)
    with pytest.raises(AssertionError, match="not receiving events"), monitor(sim, never(Ping)):
        sim.telemetry.disable()
    sim.telemetry.enable()
    with pytest.raises(AssertionError, match="not receiving events"), monitor(sim, never(Ping)):
        sim.telemetry.detach_all()
    with pytest.raises(ValueError, match="At least one property"):
        monitor(sim)
    watching = monitor(sim, never(Ping)).attach()
    with pytest.raises(RuntimeError, match="already been attached"):
        watching.attach()
    watching.check()


def test_a_property_error_is_raised_in_the_test() -> None:
    sim = Simulation(seed=19)
    with pytest.raises(ZeroDivisionError), monitor(sim, always(lambda _record: 1 / 0)):  # noqa: PT012  (the block is what raises)
        sim.process(says(sim, (1.0, "a")))
        sim.run()
    assert sim.now == 1.0


def test_an_exception_in_the_block_propagates_through_a_monitor() -> None:
    sim = Simulation(seed=19)
    with pytest.raises(KeyError), monitor(sim, eventually(Ping)):
        raise KeyError
    assert sim.telemetry.handlers() == []


# -- sweeps --------------------------------------------------------------------------------------


def swept(*properties: Property, texts: str) -> SweepVerdicts:
    sweep = SweepVerdicts("test_shop")
    for seed, text in enumerate(texts):
        sweep.add(seed, run(*properties, said=[(1.0, text)]))
    return sweep


def test_sometimes_is_hit_when_one_run_of_the_sweep_hits_it() -> None:
    sweep = swept(sometimes(Ping, text="b"), texts="aab")
    sweep.check()
    assert sweep.seeds == [0, 1, 2]
    assert sweep.hits() == {"sometimes kit.ping(text='b')": {0: 0, 1: 0, 2: 1}}
    assert sweep.lines() == ["sometimes kit.ping(text='b'): checked in 1 of 3 runs"]


def test_sometimes_fails_if_no_run_hits_it() -> None:
    sweep = swept(sometimes(Ping, text="b"), never(Ping, text="c"), texts="aaaac")
    with pytest.raises(AssertionError) as caught:
        sweep.check()
    assert str(caught.value) == (
        "test_shop: 1 properties violated, 1 never hit, in 5 runs\n"
        "never kit.ping(text='c'): it happened\n"
        "  #0 t=1 kit.ping(text='c', tags=()) by says\n"
        "  in 1 of 5 runs, seeds 4\n"
        "sometimes kit.ping(text='b'): never hit in seeds 0, 1, 2, ... (5 in total)"
    )


def test_a_sweep_without_runs_fails() -> None:
    with pytest.raises(AssertionError, match="there were no runs"):
        SweepVerdicts().check()


def test_a_property_describes_itself() -> None:
    with settings(verbose=True):
        assert str(eventually(Ping, within=2.0)) == "eventually kit.ping() within 2 s"
