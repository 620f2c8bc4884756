"""Open work is overdue if the work that ended cannot explain its age."""

import numpy as np
import pytest

from foundation_lab import Consumer, Queue, Simulation, Workload, analytics, lab, poisson
from foundation_lab.recording.aggregates.aggregates import Aggregates
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.work.kinds import main_work, work_named
from foundation_lab.recording.work.overdue import Counted, Ended, estimate, judge
from foundation_lab.reporting import summarise, summarise_aggregates
from foundation_lab.telemetry.events import request

END, NEVER = 300, 1e6
STARTS = np.arange(0, END, 0.25)
USUAL = 0.05 + 0.1 * np.random.default_rng(1).random(len(STARTS))


def judged(durations, starts=STARTS):
    is_open = starts + durations > END
    ended = Ended((starts + durations)[~is_open], durations[~is_open])
    return judge(starts[is_open], ended, (0, END))


def estimated(durations, starts=STARTS):
    is_open = starts + durations > END
    counted = Counted(
        len(starts),
        int((~is_open).sum()),
        starts[0],
        starts[-1],
        (starts + durations)[~is_open].max(initial=0),
        lambda q: np.quantile(durations[~is_open], q),
        (END - starts[is_open]).sum(),
    )
    return estimate(counted, (0, END))


def taking(by_start):
    durations = USUAL.copy()
    durations[np.searchsorted(STARTS, list(by_start))] = list(by_start.values())
    return durations


def hanging_from(time, durations=USUAL):
    return np.where(STARTS + durations >= time, NEVER, durations)


BOTH = pytest.mark.parametrize("verdict", [judged, estimated])


@BOTH
def test_one_lost_piece_is_overdue_but_no_standstill(verdict):
    assert verdict(taking({100: NEVER}))[:3] == (1, None, 200)


@BOTH
def test_work_that_the_end_cuts_off_is_not_overdue(verdict):
    assert verdict(np.full(len(STARTS), 20.0)).overdue == 0
    assert verdict(taking({299.75: 0.28})).overdue == 0


@BOTH
def test_work_under_way_is_not_counted_with_lost_work(verdict):
    durations = np.full(len(STARTS), 5.1)
    durations[:500:10] = NEVER
    assert verdict(durations).overdue == pytest.approx(50, abs=1)


@BOTH
def test_one_very_slow_piece_excuses_no_later_hang(verdict):
    assert verdict(taking({10: 150, 250: NEVER})).overdue == 1


@BOTH
def test_slow_pieces_that_recur_excuse_as_many_and_no_more(verdict):
    slow = dict.fromkeys([10, 60, 110, 160], 40)
    assert verdict(taking(slow | {265: 40})).overdue == 0
    assert verdict(taking(slow | dict.fromkeys(range(250, 280), NEVER))).overdue == 30


@BOTH
def test_an_earlier_pause_excuses_no_standstill(verdict):
    paused = np.where(STARTS >= 20, np.maximum(USUAL, 70 - STARTS / 2), USUAL)
    found = verdict(hanging_from(250, paused))
    assert (found.overdue, round(found.standstill)) == (200, 250)


@BOTH
def test_a_queue_that_grows_is_slow_and_does_not_hang(verdict):
    assert verdict(0.1 + 3 * STARTS)[:2] == (0, None)


def test_an_overloaded_queue_can_stand_still():
    assert round(judged(hanging_from(250, 0.1 + STARTS)).standstill) == 250


@BOTH
def test_a_system_that_ran_out_of_work_did_not_stand_still(verdict):
    assert verdict(taking({5: NEVER})[:100], STARTS[:100])[:2] == (1, None)


@BOTH
def test_a_burst_at_the_last_instant_is_cut_off(verdict):
    starts = np.repeat([59.9, 119.9, 179.9, 239.9, 299.9], 100)
    assert verdict(np.tile(np.arange(1, 101) / 20, 5), starts)[:2] == (0, None)


@BOTH
@pytest.mark.parametrize(("start", "expected"), [(100, (1, 100)), (290, (0, None))])
def test_without_ended_work_the_length_of_the_run_decides(verdict, start, expected):
    assert verdict(np.array([NEVER]), np.array([float(start)]))[:2] == expected


@BOTH
def test_a_heavy_tail_explains_what_a_light_one_does_not(verdict):
    heavy = 0.01 / np.random.default_rng(1).permutation(np.linspace(0.001, 1, len(STARTS)))
    heavy[-200:] = 0.01
    light = np.full(len(STARTS), heavy.max())
    light[-200:] = 0.01
    heavy[-160] = light[-160] = NEVER
    assert (verdict(heavy).overdue, verdict(heavy).doubtful, verdict(light).overdue) == (0, 1, 1)


@BOTH
def test_few_uneven_durations_do_not_explain_a_long_standstill(verdict):
    durations = np.full(len(STARTS), NEVER)
    durations[:20] = np.geomspace(0.01, 8, 20)
    assert verdict(durations).overdue == len(STARTS) - 20


def test_two_earlier_pauses_excuse_neither_lost_work_nor_a_standstill():
    paused = USUAL + np.where((STARTS % 100 >= 60) & (STARTS < 200), 100 - STARTS % 100, 0)
    assert round(judged(hanging_from(260, paused)).standstill) == 260
    paused[-160:-40:4] = NEVER
    assert judged(paused)[:2] == (30, None)


def test_one_long_job_beside_other_work_is_no_standstill():
    others, nothing = Ended(STARTS + USUAL, USUAL), Ended(np.empty(0), np.empty(0))
    assert judge(np.array([280.0]), nothing, (0, END), of_kind=others)[:2] == (1, None)
    assert judge(np.array([280.0, 285]), nothing, (0, END), of_kind=others)[:2] == (2, 280)


def test_a_queue_behind_one_slow_piece_is_only_one_piece_of_evidence():
    heavy = 0.08 / np.random.default_rng(1).permutation(np.linspace(0.02, 1, 200))
    ends = np.cumsum(heavy)
    waiting = ends[-1] + np.arange(100) / 10
    found = judge(waiting, Ended(ends, heavy), (0, ends[-1] + 10))
    assert found.overdue == 0
    assert found.doubtful > 40


def test_slow_work_that_arrives_after_a_lull_is_no_standstill():
    starts = STARTS[(STARTS < 180) | (STARTS > 240)]
    assert judged(np.full(len(starts), 70.0), starts)[:2] == (0, None)


@BOTH
@pytest.mark.parametrize(("age", "overdue"), [(0.25, 0), (0.5, 1)])
def test_work_may_take_twice_as_long_as_any_before_it(verdict, age, overdue):
    assert verdict(np.where(END - age == STARTS, NEVER, 0.13)).overdue == overdue


def two_clients(seed=1, hanging=("web",)):
    sim = Simulation(seed)
    for name, seconds in {"web": 0.01, "reports": 30}.items():

        def call(name=name, seconds=seconds):
            yield NEVER if name in hanging and sim.now > 80 else seconds

        Workload(sim, name, poisson(5), call)
    return sim


def test_a_slow_client_excuses_no_hang_of_a_fast_one_also_after_saving(tmp_path):
    run = lab.run(two_clients, until=100)
    hung = (run.frame("request.started").filter(client="web")["time"] > 80).sum()
    loaded = Recording.load(run.save(tmp_path / "run"))
    counted = Aggregates.load(Aggregates.of(run).save(tmp_path / "run.json"))
    for summary in (summarise(run), summarise(loaded), summarise_aggregates(counted)):
        assert {each.name: each.overdue for each in summary.clients} == {"web": hung, "reports": 0}
        assert summary.requests.success == len(run.requests) / (len(run.requests) + hung)
        assert summary.requests.mean_age == pytest.approx(summarise(run).requests.mean_age)
    assert main_work(run).standstill is None
    both = lab.run(two_clients, until=300, overrides={"hanging": ("web", "reports")})
    assert main_work(both).standstill == pytest.approx(110, abs=1)


@pytest.mark.parametrize("name", ["percentiles", "trend", "anomalies", "correlations", "cdf"])
def test_caption_of_an_analysis_counts_the_overdue_work(name):
    hung, healthy = (lab.run(two_clients, until=until) for until in (100, 79))
    words = f"overdue work: {len(main_work(hung).overdue)} requests"
    analysis = getattr(analytics, name)
    for given in (hung,) if name == "correlations" else (hung, hung.requests, hung.work()):
        assert words in analysis(given)._repr_html_()
    assert "overdue" not in analysis(healthy)._repr_html_()


def test_a_delayed_message_is_not_overdue_before_its_time():
    sim = Simulation(1)
    jobs = Queue(sim, "jobs")
    Consumer(sim, "worker", jobs, lambda message: sim.sleep(0.1))
    Workload(sim, "web", poisson(1), lambda: jobs.publish("now"))
    jobs.offer("later", delay=3600)
    sim.run(until=100)
    messages = work_named(sim.recording, "messages")
    assert (len(messages.unfinished) > 0, len(messages.overdue)) == (True, 0)


def test_requests_without_ids_of_their_own_are_matched_by_their_times():
    sim = Simulation(1)
    for second in range(1, 60):
        sim.run(until=second)
        sim.telemetry.emit(request.Started("web"))
        sim.run(until=second + 0.1)
        if second != 7:
            sim.telemetry.emit(request.Finished("web", "ok", None, 0.1))
    assert main_work(sim.recording).overdue["start"].to_list() == [7]
