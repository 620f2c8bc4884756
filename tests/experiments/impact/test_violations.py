"""A fault without which an invariant holds is reported as violating it."""

import pytest

import foundation_lab as fl
from foundation_lab import lab, telemetry, testing
from foundation_lab.reporting.findings import faults as report_data

pytestmark = pytest.mark.filterwarnings("ignore::foundation_lab.errors.ModelDefect")

UNIQUE = telemetry.Invariant("tickets are unique", "ticket.issued", lambda a, b: True, by="number")
RULE = "the rule 'tickets are unique'"


class Counter(fl.CustomService):
    last = 0

    def on_restart(self):
        self.last = 0


def tickets(seed=1, *, names="ab", is_broken=False):
    """A ticket's number follows the highest counter, which a crash erases."""
    sim = fl.Simulation(seed)
    counters = [Counter(sim, name) for name in names]
    printer = fl.Backend(sim, "printer", service_time=0.01, concurrency=20)
    fl.Backend(sim, "mail", service_time=1)

    def issue():
        number = 1 if is_broken else max(counter.last for counter in counters) + 1
        for counter in counters:
            counter.last = number
        telemetry.emit("ticket.issued", number=number)
        yield from printer.request()

    fl.Workload(sim, "web", fl.constant_rate(2), issue)
    testing.monitor(sim, UNIQUE).attach()
    return sim


def crash(service, start=20.1):
    return fl.Crash(service=service, start=start, duration=0.2)


BOTH = [crash("a"), crash("b")]
OUTAGE = fl.Outage(service="printer", start=40, duration=10)
BYSTANDER = fl.SlowDown(service="mail", factor=2, start=15, duration=10)


def run_with(faults, **overrides):
    return lab.run(tickets, until=60, inject=faults, overrides=overrides)


def test_a_crash_that_harms_no_request_violates_the_rule():
    impact = lab.impact(run_with([crash("a")], names="a"))

    assert RULE in impact.headline
    assert impact.table["outcome", "violates"].rows() == [("violation", RULE)]
    assert impact.frame["violates"].to_list() == [RULE]


@pytest.mark.parametrize("others", [[], [OUTAGE], [BYSTANDER], [OUTAGE, BYSTANDER]])
def test_every_needed_fault_is_named_before_other_harm_and_no_bystander_is(others):
    impact = lab.impact(run_with([*BOTH, *others]))

    assert impact.frame.drop_nulls("violates")["service"].sort().to_list() == ["a", "b"]
    assert RULE in impact.headline
    assert "mail" not in impact.headline
    assert "printer" not in impact.headline
    assert impact.table["outcome"][0] == "violation"
    assert not impact.table.filter(outcome="no harm")["fault"].str.contains("crash").any()
    assert ("20 `web` requests" in str(impact)) == (OUTAGE in others)


def test_no_fault_is_harmless_if_either_of_two_suffices():
    impact = lab.impact(run_with([crash("a"), crash("a", 30.1)], names="a"))

    assert RULE in impact.headline
    assert impact.table["outcome", "violates"].unique().rows() == [("unknown", None)]


def test_a_rule_that_is_violated_anyway_is_not_blamed_on_the_faults():
    impact = lab.impact(run_with(BOTH, is_broken=True))

    assert RULE not in impact.headline
    assert impact.table["outcome", "violates"].unique().rows() == [("no harm", None)]


@pytest.mark.parametrize("most_reruns", [1, 8])
def test_a_report_leads_with_the_violation(tmp_path, monkeypatch, most_reruns):
    monkeypatch.setattr(report_data, "MOST_SEPARATE_FAULTS", most_reruns)

    lab.report(run_with([*BOTH, OUTAGE]), tmp_path / "r.md")

    text = (tmp_path / "r.md").read_text(encoding="utf-8")
    assert text.index(f"violated {RULE}") < text.index("20 `web` requests")
    assert "no harm" not in text
    assert "no clear harm" not in text


def test_a_model_without_work_may_violate_a_rule():
    def clock(seed=1):
        sim = fl.Simulation(seed)
        counter = Counter(sim, "a")

        def count():
            while True:
                yield 1
                counter.last += 1
                telemetry.emit("ticket.issued", number=counter.last)

        sim.process(count())
        testing.monitor(sim, UNIQUE).attach()
        return sim

    assert RULE in lab.impact(lab.run(clock, until=30, inject=[crash("a")])).headline


def test_a_rule_that_a_rerun_does_not_check_is_not_blamed_on_the_fault():
    rules = [UNIQUE]

    def checked_once(seed=1):
        sim = fl.Simulation(seed)
        printer = fl.Backend(sim, "a", service_time=0.01)
        fl.Workload(sim, "web", fl.constant_rate(2), printer.request)
        for time in (1, 2):
            sim.call_at(time, lambda: telemetry.emit("ticket.issued", number=1))
        if rules:
            testing.monitor(sim, rules.pop()).attach()
        return sim

    run = lab.run(checked_once, until=30, inject=[crash("a")])

    assert run.facts.defects
    assert lab.impact(run).frame["violates"].to_list() == [None]
