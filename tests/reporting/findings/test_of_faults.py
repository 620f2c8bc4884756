"""What reports say of faults, and how often they repeat a run for it."""

import re
import sys
from functools import partial

import pytest
from msgspec.structs import replace
from python_calamine import CalamineWorkbook

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network
from foundation_lab.errors import BackendError
from foundation_lab.recording.manifest.schema import Defect
from foundation_lab.reporting.findings.evidence import Evidence
from foundation_lab.reporting.findings.opening import answer, reasons
from foundation_lab.reporting.run_report.request import Medium, ReportRequest
from foundation_lab.reporting.run_report.verdicts import opening
from tests.reporting.pages import printed, read_table, render, sheets
from tests.verdicts.case import words

RATE = 2
WINDOW = {"start": 20, "duration": 10}


def answer_on(run):
    return answer(Evidence(run))


def shop(*faults, seed=1, service_time=0.25, has_fallback=False):
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, "db", service_time=service_time)
    call = (
        partial(fl.Fallback(sim, "stale", value=0).call, db.request) if has_fallback else db.request
    )
    fl.Workload(sim, "web", fl.constant_rate(RATE), call)
    for fault in faults:
        fl.inject(sim, db, fault)
    return sim


def run_of(*faults, until=60, **options):
    return lab.run(lambda seed=1: shop(*faults, seed=seed, **options), until=until)


def test_crashes_in_a_loop_share_a_row_and_all_reports_share_their_reruns(built_seeds):
    def council(seed=1):
        sim = shop(seed=seed)
        agents = AgentRegistry(sim, network=Network(sim, latency=0.01))
        team = [agents.register(name) for name in "abc"]
        Coordinator(sim, agents).repeat(
            list("abc"), MajorityVote("go?", ["yes"]), interval=1, timeout=0.5
        )
        for agent in team:
            fl.inject(sim, agent, fl.Crash(start=20.5, down_for=10))
        return sim

    run = lab.run(council, until=59.9)
    assert answer_on(run).card.headline == (
        "10 `majority_vote` votes failed during the `a`, `b` and `c` crash (20.5–30.5 s); "
        "no single fault accounts for this."
    )
    assert not answer_on(run).card.details
    assert "majority_vote" in [row["stream"] for row in read_table(render(run), "totals")]
    assert "10 majority_vote votes failed" in words(run._repr_html_())
    assert len(built_seeds) == 1 + 1 + len("abc")


def test_an_edited_model_is_not_repeated_for_a_report_and_impact_warns(monkeypatch):
    run = run_of(fl.Outage(**WINDOW))
    with monkeypatch.context() as patch:
        patch.setattr(sys.modules[__name__], "RATE", 3)
        assert printed(answer_on(run).card).endswith("RATE changed after the run.")
        with pytest.warns(UserWarning, match="RATE changed"):
            assert "RATE changed" in lab.impact(run).cautions[0]
        with pytest.warns(UserWarning, match="RATE"):
            replay = lab.run(run)
        assert re.search(r"(?m)^With an edited \S*RATE`, ", str(fl.lab.compare(run, replay)))
    assert Evidence(run).faults.counterfactual


def test_an_overload_stays_visible_beside_a_slight_fault():
    found = answer_on(
        run_of(fl.ErrorRate(rate=1, start=5, duration=1), service_time=0.6, until=300)
    )
    assert "Even without faults, the run ended with a backlog: 100 of 599 requests" in printed(
        found.card
    )


def test_a_fallback_that_hides_a_fault_is_named():
    found = answer_on(run_of(fl.Outage(**WINDOW), has_fallback=True))
    assert not found.is_trouble
    assert found.card.headline.endswith(
        "`stale` caught 20 failed calls, of which 20 got a fallback result."
    )


def test_lasting_harm_is_visible_below_a_larger_one_that_ended():
    found = answer_on(run_of(fl.Outage(start=5, duration=20), fl.ErrorRate(rate=1, start=55)))
    assert [row[-1] for row in found.card.table.layout().rows] == ["25 s", "not recovered"]


def test_defects_and_a_standstill_open_the_answer_and_overdue_work_is_no_success():
    run = run_of(fl.Hang(start=20))
    run.facts = replace(run.facts, defects=(Defect("bug", "A <task> died."),))
    card = answer_on(run).card
    assert (card.headline, card.details[1]) == (
        "A <task> died.",
        "`web` requests stopped finishing at 20 s",
    )
    page, cell = render(run), run._repr_html_()
    assert read_table(page, "totals")[0]["error rate"] == "67.2 %"
    assert all("A &lt;task&gt; died." in each for each in (page, cell))
    assert " 67.2 % " in words(cell)


def test_a_cell_gives_no_good_news_on_a_fault_that_it_has_not_measured():
    def tone_of(run):
        (section,) = opening(ReportRequest(Evidence(run, may_call_function=False), Medium.CELL))
        return section.tone

    assert tone_of(run_of(fl.Latency(delay=0.001, **WINDOW))) == "neutral"
    assert tone_of(run_of()) == "good"


def test_a_cell_counts_the_failures_after_a_crash_once():
    cell = words(run_of(fl.Crash(start=20))._repr_html_())
    assert "80 web requests failed after the db crash" in cell
    assert "Outside the faults" not in cell


def test_two_defects_open_the_answer_and_the_others_are_cautions():
    run = run_of(until=2)
    run.facts = replace(
        run.facts, defects=tuple(Defect("bug", each) for each in ("A.", "B.", "C."))
    )
    assert (answer_on(run).card.headline, answer_on(run).card.details) == ("A.", ["B."])
    assert answer_on(run).card.cautions == ["C."]


def test_work_that_hangs_without_faults_is_not_blamed_on_them():
    def model(seed=1):
        sim = shop(fl.Outage(**WINDOW), seed=seed)
        fl.Workload(sim, "batch", fl.timestamps([1, 2]), sim.event)
        return sim

    card = answer_on(lab.run(model, until=60)).card
    assert [row[1] for row in card.table.layout().rows] == ["web"]
    assert "even without faults, 2 of 2 `batch` requests never finished" in card.details


def test_a_client_that_stood_still_beside_others_is_named():
    sim = shop()
    fl.Workload(sim, "batch", fl.timestamps([1, 2]), lambda: sim.sleep(99))
    assert (
        "`batch` requests stopped finishing at 1 s"
        in answer_on(lab.run(sim, until=10)).card.headline
    )


def packing(seed=1):
    sim = fl.Simulation(seed)

    def pack(seconds):
        with sim.telemetry.span("shop.pack"):
            yield seconds
            if seconds == 0.5:
                raise BackendError

    sizes = iter([0.25, 0.5, 0.5, 1e9, *[0.5] * 17])
    fl.Workload(sim, "web", fl.timestamps(range(21)), lambda: pack(next(sizes)))
    return sim


def test_the_cards_count_failed_stuck_and_unfinished_work_apart():
    frame = lab.overview(lab.run(packing, until=20.1)).frame
    rows = frame.select("stream", "count", "failed", "in_flight").rows()
    assert {row[1:] for row in rows} == {(21, 20, 2)}


def test_the_workbook_of_a_run_with_trouble_asks_what_went_wrong(tmp_path):
    lab.report(run_of(fl.Outage(start=1, duration=2), until=4), tmp_path / "report.xlsx")
    with (tmp_path / "report.xlsx").open("rb") as file:
        rows = (
            CalamineWorkbook.from_filelike(file)
            .get_sheet_by_index(0, load_merged_cells=False)
            .to_python()
        )
    assert "What went wrong" in [row[0] for row in rows]
    impact = dict(zip(*sheets(tmp_path / "report.xlsx")["impact"], strict=True))
    assert (impact["stream"], impact["failed"], impact["baseline_failed"]) == ("web", 4, 0)


def test_the_reactions_to_several_episodes_have_their_times():
    def retrying(seed=1):
        sim = fl.Simulation(seed)
        db = fl.Backend(sim, "db", service_time=0.1)
        retry = fl.Retry(sim, "again", max_attempts=4, backoff=fl.fixed_backoff(0.01))
        fl.Workload(sim, "web", fl.constant_rate(2), lambda: retry.call(db.request))
        for start in (2, 12):
            fl.inject(sim, db, fl.Outage(start=start, duration=3))
        return sim

    run = lab.run(retrying, until=20)
    reactions = dict(reasons(Evidence(run)))["Reactions"]
    assert "From 12 s, `again` made 18 retries" in reactions
    assert "retrying()" in run._repr_html_()


@pytest.mark.parametrize(("duration", "is_stuck"), [(0.5, False), (999, False), (1e9, True)])
def test_a_single_stuck_request_counts_as_failed(duration, is_stuck):
    def model(seed=1):
        sim = fl.Simulation(seed)
        arrivals = fl.timestamps(range(150))
        fl.Workload(sim, "web", arrivals, lambda: sim.sleep(0.5 if sim.now else duration))
        return sim

    assert lab.overview(lab.run(model, until=150)).frame["failed"].item() == is_stuck


@pytest.mark.parametrize("target", ["spare", "ann"])
def test_only_the_slowdown_of_an_agent_gets_the_hint_on_thinking(target):
    def team(seed=1):
        sim = shop(seed=seed)
        agents = AgentRegistry(sim, network=Network(sim, latency=0.01))
        ann = agents.register("ann", behaviour=lambda agent, message: None)
        agents.register("bob")
        Coordinator(sim, agents).repeat(
            ["bob"], MajorityVote("go?", ["yes"]), interval=5, timeout=1
        )
        spare = fl.Backend(sim, "spare", service_time=1)
        fl.inject(sim, {"ann": ann, "spare": spare}[target], fl.SlowDown(factor=3, **WINDOW))
        return sim

    text = str(lab.impact(lab.run(team, until=40)))
    assert "hit no calls" in text
    assert ("think()" in text) == (target == "ann")


def guarded(seed=1, error_rate=0):
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, "db", concurrency=9, service_time=0.1, error_rate=error_rate)
    breaker = fl.CircuitBreaker(sim, "breaker", failure_threshold=4, reset_timeout=8)
    fl.Workload(sim, "web", fl.constant_rate(4), partial(breaker.call, db.request))
    fl.inject(sim, db, fl.Outage(start=20.05, duration=10))
    return sim


@pytest.mark.parametrize("error_rate", [0, 0.1])
def test_failures_that_outlast_a_fault_belong_to_it_without_a_repeat(error_rate):
    run = lab.run(guarded, until=60, overrides={"error_rate": error_rate})
    (row,) = Evidence(run, may_call_function=False).faults.rows
    last_rejection = run.requests.filter(error="CircuitOpen")["start"].max()
    assert last_rejection < row.recovered_at < last_rejection + 2
    assert ("Outside the faults" in run._repr_html_()) == bool(error_rate)


def test_a_cell_says_why_its_sentence_counts_more_than_its_periods():
    run = run_of(fl.Crash(start=20.1, down_for=10), fl.Outage(start=20.1, duration=10))
    cell = words(run._repr_html_())
    assert run.periods.filter(period="during")["count"].item() == 20
    assert "21 web requests failed" in cell
    assert "that a fault interrupted" in cell
