"""The verdicts of a fault sweep, and the tests that it writes for them."""

from functools import partial

import pytest

import foundation_lab as fl
from foundation_lab import lab
from tests.experiments.fault_sweep.models import (
    answers,
    bank,
    counter,
    gate_of,
    kiosk,
    panel,
    raft,
    shop,
    swept,
    uploads,
)

pytestmark = pytest.mark.filterwarnings("error")

ERRORS = {"at_most": {"error_rate": 0.02}}
LOSS, CRASH, PAUSE = fl.Partition(service="db"), fl.Crash(service="db"), fl.Pause(service="db")


def test_hang_is_permanent_until_the_model_has_a_timeout():
    # 0.1 s loses one call and so one worker, whereas 0.5 s loses both.
    found = swept(kiosk, LOSS, durations=[0.1, 0.5, 1, 5], **ERRORS)
    assert answers(found) == [("db", "not recovered", 0.5, 0.5)]
    assert (found.frame["missed"].item(), found.cautions) == ("web.error_rate", [])
    assert lab.impact(found.recording(0)).table["outcome"].to_list() == ["not recovered"]
    assert not found
    assert not gate_of(found, kiosk=kiosk)

    fixed = partial(kiosk, timeout=0.1)
    assert gate_of(found, kiosk=fixed)
    assert answers(swept(fixed, LOSS, durations=[0.1, 0.5, 1, 5], **ERRORS)) == [
        ("db", "limit missed", 5, None)
    ]


@pytest.mark.parametrize("longest", [2, 3, 4, 5, 6])
def test_bisection_finds_the_first_duration_that_breaks(longest):
    # 2 % of 300 requests are 6, so a crash may last 1.2 s.
    durations = [0.2, 0.5, 1, 1.5, 2, 5, 10][: longest + 1]
    found = swept(kiosk, CRASH, durations=durations[::-1], **ERRORS)
    assert found.frame["breaks_at"].item() == (1.5 if longest > 2 else None)
    assert bool(found) == (longest == 2)
    assert found.recording(0).faults["end"].item() == 10 + min(1.5, durations[-1])


def test_limit_missed_has_a_test_with_the_limit_of_its_stream():
    found = swept(kiosk, CRASH, durations=[2], **ERRORS)
    assert found.frame["test"].item() == (
        "from foundation_lab import Crash, lab\n"
        "from tests.experiments.fault_sweep.models import kiosk\n\n"
        "assert lab.gate(\n"
        "    kiosk,\n"
        "    inject=[Crash(service='db', start=10, duration=2)],\n"
        "    until=60,\n"
        "    faults=False,\n"
        "    seeds=1,\n"
        "    at_most={'web.error_rate': 0.02},\n"
        ")"
    )
    assert not gate_of(found, kiosk=kiosk)
    assert found.recording(0).objective_table()["verdict"].to_list() == ["missed"]


def test_any_seed_decides_and_the_failed_ones_are_counted():
    options = {"at_most": {"web.error_rate": 0.005}, "seeds": [1, 2, 3]}
    pause = fl.Pause(service="disk")
    found = swept(uploads, pause, durations=[2, 4, 8, 12], **options)
    assert found.frame.select("breaks_at", "failed_seeds").row(0) == (8, 1)
    assert found.recording(0).facts.seed == 2
    assert gate_of(found, uploads=uploads).frame["met"].to_list() == [True, False, True]
    assert swept(uploads, pause, durations=[12], **options).frame["failed_seeds"].item() == 3


@pytest.mark.parametrize(
    ("durations", "down_at"), [([2, 5], None), ([2, 5, 7, 12, 14], 12), ([2, 12], 12)]
)
def test_slow_recovery_is_told_from_none_by_the_longer_run(durations, down_at):
    # At 90 % load, a pause of d seconds is worked off 10 d after its start: 7 s at 80 s.
    found = swept(
        kiosk, PAUSE, durations=durations, overrides={"service_time": 0.18}, at_most={"p99": 0.5}
    )
    assert found.frame.select("breaks_at", "stays_down_at").row(0) == (2, down_at)
    assert len(found.cautions) == (down_at is not None)  # it is still improving


def test_recovery_is_unconfirmed_if_the_work_ends_with_the_run():
    found = swept(kiosk, LOSS, durations=[1], overrides={"until_time": 59.9}, **ERRORS)
    assert answers(found) == [("db", "limit missed", 1, None)]
    assert len(found.cautions) == 1


def test_stream_without_late_work_gives_no_caution():
    found = swept(kiosk, CRASH, durations=[2], overrides={"until_time": 30}, **ERRORS)
    assert (found.frame["verdict"].item(), found.cautions) == ("limit missed", [])


def test_limit_on_a_count_shows_a_standstill_and_its_test_can_pass():
    objectives = {"objectives": {"at_least": {"count": 280}}}
    found = swept(kiosk, LOSS, durations=[1], overrides=objectives)
    assert found.frame["verdict"].item() == "not recovered"
    assert not gate_of(found, kiosk=kiosk)
    assert gate_of(found, kiosk=partial(kiosk, timeout=0.1))


MAIL = {"durations": [0.4, 2, 4, 8]}


@pytest.mark.parametrize(
    ("options", "breaks_at"),
    [
        (ERRORS, 2),
        ({"at_most": {"orders.error_rate": 0.02}}, 2),  # the nearest limit, as in a gate
        ({"at_least": {"orders.success": 0.9}}, 8),
        ({"at_most": {"error_rate": 0.02, "outbox.error_rate": 0.1}}, 8),
        ({"at_most": {"error_rate": 0.02}, "at_least": {"outbox.success": 0.5}}, None),
        ({"at_least": {"throughput": 4}}, 4),  # 5 % without any limit on failures
        ({"overrides": {"objectives": ERRORS}}, 2),
        ({"overrides": {"objectives": ERRORS | {"start": 30}}}, 4),
        (ERRORS | {"overrides": {"objectives": {"at_most": {"outbox.error_rate": 0.5}}}}, 2),
    ],
)
def test_losses_of_a_second_stream(options, breaks_at):
    found = swept(shop, fl.Crash(service="mail"), **MAIL, **options)
    assert found.frame["breaks_at"].item() == breaks_at
    assert not found.cautions
    if breaks_at:
        assert found.frame["missed"].item() == "outbox.error_rate"
        assert not gate_of(found, shop=shop)


def test_each_applies_limits_end_to_end():
    found = swept(shop, fl.Crash(service="mail"), each=True, **MAIL, **ERRORS)
    assert found.frame.select("breaks_at", "missed").row(0) == (2, "journeys.orders.error_rate")
    assert not gate_of(found, shop=shop)


def test_stream_that_always_loses_work_may_lose_twice_as_much():
    options = {"overrides": {"lost_share": 0.1}, "at_most": {"orders.error_rate": 0.01}}
    found = swept(shop, fl.Crash(service="mail"), durations=[2, 12], **options)
    assert found.frame["breaks_at"].item() == 12
    assert len(found.cautions) == 1


def test_general_objective_skips_a_stream_that_never_meets_it():
    arguments = {"sending": 1, "objectives": {"at_most": {"p99": 0.5}}}
    found = swept(shop, fl.Crash(service="mail"), durations=[0.1], overrides=arguments)
    assert [each.split()[0].strip("`") for each in found.cautions] == [
        "outbox.p99",
        "journeys.orders.p99",
    ]
    with pytest.raises(ValueError, match=r"outbox\.p99: 1 s"):
        swept(shop, overrides={"sending": 1}, at_most={"p99": 0.5})


def test_backlog_without_a_limit_is_not_tolerated():
    found = swept(shop, fl.Partition(service="mail"), durations=[3], at_most={"orders.p99": 1})
    assert found.frame["verdict"].item() == "not recovered"
    assert not gate_of(found, shop=shop)


@pytest.mark.parametrize(
    "model",
    [
        partial(kiosk, service_time=0.3),
        partial(bank, patience=0.001),
        partial(bank, patience=0.001, raises=True),
    ],
)
def test_model_that_fails_anyway_is_refused(model):
    with pytest.raises(ValueError, match="before any fault"):
        swept(model, at_most={"p99": 0.2})


@pytest.mark.parametrize("raises", [False, True])
def test_defect_outranks_the_limit_that_breaks_first(raises):
    options = {"durations": [0.1, 2, 4, 8], "overrides": {"raises": raises}}
    found = swept(bank, fl.Pause(), at_most={"p99": 0.5}, **options)
    assert answers(found) == [("ledger", "defect", 2, None)]
    assert found.frame.select("defect_at", "failed_seeds").row(0) == (4, 1)
    assert ("KeyError" in found.frame["missed"].item()) == raises
    assert ("invariant" in found.headline) != raises
    run = found.recording(0)
    assert run.facts.status == "failed" if raises else "bank.charged_twice" in run.counts
    with pytest.warns(Warning):  # noqa: PT030
        assert not gate_of(found, bank=bank)
    assert gate_of(found, bank=partial(bank, patience=9))


def test_model_with_only_a_monitor_is_searched():
    found = swept(bank, fl.Pause(), durations=[2, 4])
    assert answers(found) == [("ledger", "defect", 4, None)]
    assert len(found.cautions) == 1


def test_pairs_are_crashes_that_were_tolerated_alone():
    found = swept(panel, durations=[3], pairs=True, **ERRORS)
    broken = found.frame.filter(verdict="limit missed")
    assert broken.select("target", "fault", "missed").rows() == [
        (pair, "crash", "majority_vote.error_rate") for pair in ("a + b", "a + c", "b + c")
    ]
    assert len(found.frame) == 3 * 4 + 3
    assert sorted(found.recording(0).faults["service"]) == ["a", "b"]
    assert not gate_of(found, panel=panel)


def test_pairs_of_chosen_faults_and_a_fault_in_every_run():
    found = swept(panel, fl.Pause(), fl.Crash(service="a"), durations=[3], pairs=True, **ERRORS)
    assert found.frame.filter(verdict="limit missed")["fault"].to_list() == ["pause"] * 3
    down = fl.Crash(service="c", start=1)
    found = swept(panel, fl.Crash(), durations=[3], inject=[down], **ERRORS)
    assert found.frame.filter(verdict="limit missed")["target"].to_list() == ["a", "b"]
    assert not gate_of(found, panel=panel)


def test_stream_that_stops_for_good_gets_a_caution():
    def job(seed=1):
        sim = fl.Simulation(seed)
        db = fl.Backend(sim, "db", service_time=0.01)

        def repeat():
            while (yield from fl.request(sim, "job", db.request)) == "ok":
                yield 0.25

        sim.process(repeat())
        return sim

    found = swept(job, CRASH, durations=[1], at_least={"success": 0.9})
    assert found.frame["verdict"].item() == "tolerated"
    assert ["job.throughput" in each for each in found.cautions] == [True]
    limits = {"success": 0.9, "job.throughput": 3}
    assert answers(swept(job, CRASH, durations=[1], at_least=limits)) == [
        ("db", "not recovered", 1, 1)
    ]


def test_faults_that_meet_no_work_are_pointed_out():
    idle = swept(kiosk, CRASH, PAUSE, durations=[1], overrides={"until_time": 8}, **ERRORS)
    assert ["2 tolerated faults met no work" in each for each in idle.cautions] == [True]
    assert "`faults=[Crash(start=30)]`" in idle.cautions[0]
    early = fl.Crash(service="db", start=6)
    partly = swept(kiosk, early, PAUSE, durations=[1], overrides={"until_time": 8}, **ERRORS)
    assert (partly.cautions, "met no work: `db` pause" in str(partly)) == ([], True)
    assert "no work" not in str(swept(panel, fl.Crash(), durations=[3], **ERRORS))


def test_a_fault_that_a_failover_hides_has_met_work():
    def mirrored(seed=1):
        sim = fl.Simulation(seed)
        db, spare = (fl.Backend(sim, name, service_time=0.01) for name in ("db", "spare"))

        def read():
            try:
                yield from db.request()
            except fl.ServiceError:
                yield from spare.request()

        fl.Workload(sim, "web", fl.constant_rate(4), read)
        return sim

    found = swept(mirrored, CRASH, durations=[0.9], **ERRORS)
    assert "rejected" in found.recording(0).calls["outcome"]
    assert (found.cautions, "no work" in str(found)) == ([], False)


def test_closed_loop_breaks_at_the_same_duration_as_an_open_one():
    """A pause of 0.5 s is slow for 0.5 % of the time, and one of 1 s for 1.3 %."""
    options = {"at_most": {"p99": 0.2}, "durations": [0.5, 1, 10]}
    closed = swept(counter, fl.Pause(), **options)
    opened = swept(counter, fl.Pause(), overrides={"is_closed": False}, **options)
    assert answers(closed) == answers(opened) == [("db", "limit missed", 1, None)]
    assert "holds up closed-loop users" in closed.headline
    assert not gate_of(closed)


def test_freeze_is_not_tolerated_without_a_limit_on_latency():
    found = swept(counter, fl.Pause(), durations=[10], at_most={"error_rate": 0.01})
    assert found.frame.select("verdict", "missed").rows() == [("limit missed", "users.max")]


def test_attempts_of_an_isolated_follower_are_no_lost_work():
    found = swept(raft, fl.Partition(service="c"), at_most={"leaderless.max": 5})
    assert (bool(found), found.cautions) == (True, [])


def test_headline_says_until_when_it_looked_for_a_recovery():
    found = swept(kiosk, fl.Partition(service="db"), durations=[1], at_most={"error_rate": 0.02})
    assert found.headline.endswith("not recovered by 120 s.")
