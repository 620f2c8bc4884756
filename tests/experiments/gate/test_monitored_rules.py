"""A violated rule counts like a missed objective, in gates, comparisons and reports."""

import pytest

from foundation_lab import Backend, Simulation, Workload, lab, poisson, testing
from foundation_lab.recording.missing_data.cautions import INTERRUPTED
from foundation_lab.telemetry import Invariant
from foundation_lab.testing import always, never

ONE_GUEST = Invariant("a room has one guest", "room.booked", lambda *_: True, by="room")

pytestmark = pytest.mark.filterwarnings("ignore::foundation_lab.errors.ModelDefect")


def hotel(seed=1, *, overbooks=False, guest="<b>Ann</b>", rules=(ONE_GUEST,), limit=None):
    sim = Simulation(seed)
    Workload(sim, "web", poisson(5), Backend(sim, "db", service_time=0.01).request)
    secrets = {"password": "hunter2", "link": "https://hotel.test/pay?token=s3cr3tvalue"}
    for n in range(5):
        room = 1 if overbooks and n == 3 and seed % 2 else n
        fields = {"room": f"r{room}", "guest": f"{guest}{n}", **secrets}
        sim.call_at(n, lambda fields=fields: sim.telemetry.emit("room.booked", **fields))
    if rules:
        testing.monitor(sim, *rules).attach()
    if limit:
        sim.add_objectives(at_most={"web.p99": limit})
    return sim


def gate(model=hotel, **overrides):
    return lab.gate(model, overrides=overrides, until=6, seeds=[1, 2], workers=0)


def test_a_monitor_is_enough_for_a_gate():
    rules = (ONE_GUEST, never("room.flooded"))
    healthy, broken = gate(rules=rules), gate(rules=rules, overbooks=True)
    assert (bool(healthy), bool(broken)) == (True, False)
    assert broken.frame["seed", "value", "met"].rows() == [
        (1, 1, False),
        (1, 0, True),
        (2, 0, True),
        (2, 0, True),
    ]
    assert broken.junit().count("<failure") == 1
    assert "a room has one guest" in broken.markdown()


def test_a_gate_with_objectives_lists_its_rules_only_if_one_is_violated():
    assert gate(limit=1).frame["objective"].n_unique() == 1
    broken = gate(limit=1, overbooks=True, rules=(ONE_GUEST, never("room.flooded")))
    assert [each.verdict for each in broken.objectives] == ["missed", "met", "undecided"]
    assert "1 of 2 rules" in str(broken)


def test_a_gate_without_any_check_is_refused():
    with pytest.raises(ValueError, match="nothing to check"):
        gate(rules=())


def test_a_function_that_returns_numbers_and_a_finished_run_have_their_rules():
    def counted(seed, *, overbooks):
        sim = hotel(seed, overbooks=overbooks)
        sim.run(until=6)
        return {"bookings": 5}

    for overbooks in False, True:
        options = {"overrides": {"overbooks": overbooks}, "seeds": [1], "workers": 0}
        assert bool(lab.gate(counted, **options)) is not overbooks
        assert bool(lab.gate(lab.run(hotel(overbooks=overbooks), until=6))) is not overbooks


def test_a_rule_that_no_event_tests_gives_a_warning():
    with pytest.warns(UserWarning, match="tested by no event"):
        assert gate(rules=(always("room.boked", guest="Ann"),))


@pytest.mark.parametrize("limit", [None, 1])
def test_a_changed_rule_leads_a_comparison(limit, tmp_path):
    sound = lab.run(hotel, until=6, overrides={"limit": limit})
    broken = lab.replay(sound, overrides={"overbooks": True})
    worse, better = lab.compare(sound, broken), lab.compare(broken, sound)
    assert worse.regressions[0].measure == "rule"
    assert "rule" not in better.table["measure"]
    assert ONE_GUEST.name in better.headline
    assert lab.compare(broken, broken)._rules == lab.compare(sound, sound)._rules == ()
    assert ONE_GUEST.name in worse.headline
    assert str(worse).splitlines()[1] == worse.headline
    assert ONE_GUEST.name in worse.report(tmp_path / "page.md").read_text(encoding="utf-8")[:300]


def test_a_comparison_of_sweeps_counts_the_runs():
    results = lab.sweep(hotel, {"overbooks": [False, True]}, until=6, seeds=4, workers=0)
    assert "2 of 4" in lab.compare(results).headline


@pytest.mark.parametrize("suffix", ["md", "html"])
@pytest.mark.parametrize("rule", [ONE_GUEST, always("room.booked", password="other")])
def test_a_report_shows_the_events_as_text_without_their_secrets(rule, suffix, tmp_path):
    run = lab.run(hotel, until=6, overrides={"overbooks": True, "rules": (rule,)})
    page = run.report(tmp_path / f"page.{suffix}").read_text(encoding="utf-8")
    (defect,) = run.facts.defects
    guests = ["Ann</b>1", "Ann</b>3"] if rule is ONE_GUEST else ["Ann</b>0"]
    assert all(guest in defect.text for guest in guests)
    assert "room.booked(" in page
    assert "<b>Ann" not in page.replace("\\<", "")
    assert not any(secret in defect.text for secret in ("hunter2", "s3cr3tvalue"))


def test_a_long_value_is_left_out():
    run = lab.run(hotel, until=6, overrides={"overbooks": True, "guest": "x" * 10_000})
    assert len(run.facts.defects[0].text) < 600


@pytest.mark.parametrize(
    ("fields", "secret"),
    [
        ({"note": "sent sk-abcdefghijklmnopqrstuvwx1234"}, "sk-abc"),
        ({"pin": 918273}, "918273"),
        ({"note": "the front desk could not log in with the password hunter2SECRET"}, "hunter2"),
        ({"form": {"user": "ann", "password": "hunter2"}}, "hunter2"),
    ],
)
def test_events_hide_what_arguments_would(fields, secret):
    def desk(seed=1, password="hunter2SECRET"):
        sim = Simulation(seed)
        testing.monitor(sim, always("desk.failed", **dict.fromkeys(fields, 0))).attach()
        sim.call_at(1, lambda: sim.telemetry.emit("desk.failed", **fields, floor=3))
        return sim

    (defect,) = lab.run(desk, until=2).facts.defects
    assert secret not in defect.text
    assert "floor=3" in defect.text


def test_a_gate_that_passes_on_its_monitor_can_be_shown(tmp_path):
    passed = gate()
    pages = str(passed), passed._repr_html_(), passed.report(tmp_path / "a.md").read_text("utf-8")
    assert all(ONE_GUEST.name in page for page in pages)


def test_a_removed_monitor_is_no_fix():
    broken = lab.run(hotel, until=6, overrides={"overbooks": True})
    fixed, unchecked = (
        lab.replay(broken, overrides=each) for each in ({"overbooks": False}, {"rules": ()})
    )
    assert "no longer violated" in lab.compare(broken, fixed).headline
    assert "no longer violated" not in lab.compare(broken, unchecked).headline


def test_rules_with_one_name_are_counted_separately():
    rules = ONE_GUEST, Invariant(ONE_GUEST.name, "room.booked", lambda *_: True)
    one, both = (
        lab.run(hotel, until=6, overrides={"rules": rules, "overbooks": each})
        for each in (False, True)
    )
    assert lab.compare(one, both).regressions[0].measure == "rule"


def test_an_interrupted_run_does_not_show_that_a_rule_now_holds():
    broken, sound = (
        lab.run(hotel, until=6, overrides={"overbooks": each}) for each in (True, False)
    )
    sound.facts = sound.facts._with_cautions(INTERRUPTED)
    assert not lab.compare(broken, sound)._rules
