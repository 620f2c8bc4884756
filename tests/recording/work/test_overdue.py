"""Open work is overdue if the work that ended cannot explain its age."""

import numpy as np
import pytest

from foundation_lab import (
    Consumer,
    Queue,
    Simulation,
    Workload,
    analytics,
    lab,
    poisson,
    timestamps,
)
from foundation_lab.recording.aggregates.aggregates import Aggregates
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.work.from_aggregates import counted_messages
from foundation_lab.recording.work.kinds import main_work, work_named
from foundation_lab.recording.work.overdue import (
    Counted,
    Ended,
    OpenWork,
    estimate,
    judge,
    silent_since,
    together,
)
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


@pytest.mark.parametrize("load", [0, 0.3])
@pytest.mark.parametrize(
    ("begin", "end", "lost"), [(40, 90, 220), (100, 180, 200), (250, 270, 275), (150, 250, 100)]
)
def test_a_pause_of_one_of_several_hosts_excuses_no_hang(begin, end, lost, load):
    waits = {start: end + load * (start - begin) - start for start in range(begin, END)}
    held = {start: wait for start, wait in waits.items() if wait > 0}
    assert judged(taking(held)).overdue == 0
    assert judged(taking(held | {lost + 0.5: NEVER})).overdue == 1


def test_long_jobs_that_overlap_by_chance_are_no_episode():
    jobs = dict.fromkeys([40, 80, 190, 230], 115) | {10: 120}
    assert judged(taking(jobs)).overdue == 0


def test_long_jobs_are_no_episode_if_only_the_first_had_time_to_end():
    jobs = {start: 170 - start / 100 for start in range(0, END, 5)}
    assert judged(taking(jobs)).overdue == 0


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
        assert {each.name: each.stuck for each in summary.clients} == {"web": hung, "reports": 0}
        assert summary.requests.success == pytest.approx(1 - hung / len(run.work()))
        assert summary.requests.mean_age == pytest.approx(summarise(run).requests.mean_age)
    assert main_work(run).standstill is None
    both = lab.run(two_clients, until=300, overrides={"hanging": ("web", "reports")})
    assert main_work(both).standstill == pytest.approx(110, abs=1)


@pytest.mark.parametrize("analysis", [analytics.heat_map, analytics.steady_state])
def test_caption_of_an_analysis_counts_the_overdue_work(analysis):
    hung, healthy = (lab.run(two_clients, until=until) for until in (100, 79))
    words = f"excluded: {len(main_work(hung).overdue)} requests"
    for given in (hung, hung.requests):
        assert words in analysis(given)._repr_html_()
    assert "stuck" not in analysis(healthy)._repr_html_().lower()


@pytest.mark.parametrize("verb", [lab.percentiles, lab.trends, lab.anomalies, lab.correlations])
def test_analysis_of_ended_rows_counts_the_overdue_work_of_their_run(verb):
    hung = lab.run(two_clients, until=100)
    for given in (hung, hung.requests):
        assert str(len(main_work(hung).overdue)) in str(verb(given))


def test_rows_of_followed_work_give_the_error_rate_of_their_run():
    hung = lab.run(two_clients, until=100)
    expected = lab.percentiles(hung).frame["error_rate"].to_list()
    for rows in (hung.work(), hung.work().to_pandas()):
        assert lab.percentiles(rows).frame["error_rate"].to_list() == expected
        assert "unfinished" not in str(lab.percentiles(rows))
    assert "unfinished" in str(lab.percentiles(hung.requests))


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


def from_totals(open_starts, ended, horizon, groups=1):
    """Return the estimate for the arguments of `judge`."""
    starts = np.append(ended.times - ended.durations, open_starts)
    counted = Counted(
        len(starts),
        len(ended.times),
        starts.min(),
        starts.max(),
        ended.times.max(),
        lambda q: np.quantile(ended.durations, q),
        (horizon[1] - open_starts).sum(),
    )
    return estimate(counted, horizon, groups)


EITHER = pytest.mark.parametrize("decide", [judge, from_totals])


def long_after(durations, ages, decide=judge, **options):
    """Judge open work by pieces that lie so far apart that only their durations matter."""
    ended = Ended(1e9 * np.arange(1, len(durations) + 1), np.array(durations, float))
    now = ended.times[-1] + 1e9
    return decide(now - np.array(ages), ended, (0, now), **options)


@EITHER
@pytest.mark.parametrize(
    ("durations", "options", "limit"),
    [
        # If a share s lies beyond x, with the Pareto index a, the limit is x (1000 s)^(1/a).
        pytest.param([1], {}, (1000 / 2) ** (1 / 2), id="one piece"),
        pytest.param([1, 1], {}, (1000 * 2 / 3) ** (1 / 4), id="two pieces"),
        pytest.param([1] * 4, {"groups": 10}, (10_000 * 4 / 5) ** (1 / 6), id="ten groups"),
        pytest.param([1, 100], {}, 1000 * 2 / 3, id="the index is at least 1"),
        pytest.param(
            np.exp(np.arange(-40, 20) / 20), {}, (1000 * 20 / 61) ** (1 / 2), id="index 2"
        ),
        pytest.param(2 ** np.arange(9), {}, 16 * 1000 * 5 / 10, id="nine uneven pieces"),
        pytest.param(2 ** np.arange(10), {}, 10 * 512, id="ten rule out ten times the longest"),
    ],
)
def test_doubt_ends_at_an_age_that_one_healthy_run_in_a_thousand_has(
    decide, durations, options, limit
):
    younger, older = (
        long_after(durations, [share * limit], decide, **options) for share in (0.98, 1.02)
    )
    assert (younger.doubtful, younger.overdue) == (1, 0)
    assert (older.doubtful, older.overdue) == (0, 1)


@pytest.mark.parametrize(
    ("decide", "durations", "limit"),
    [
        (judge, [100, 50] + [1] * 20, 8),
        (judge, [100, 50] + [1] * 19, 200),
        (judge, [1] * 10 + [50, 100] + [1] * 10, 8),
        (judge, [1] * 3 + [2] * 7 + [100] + [2] * 12, 16),
        (judge, [1] * 20 + [50, 1, 100, 1], 200),
        (judge, [1] * 30 + [100], 200),
        (from_totals, [100, 2] + [1] * 18, 16),
        (from_totals, [3, 2] + [1] * 18, 6),
        (from_totals, [100] + [1] * 18, 200),
    ],
)
def test_a_past_episode_counts_as_four_times_the_rest_if_enough_is_left(decide, durations, limit):
    found = [long_after(durations, [share * limit], decide) for share in (0.98, 1.02)]
    assert [each.doubtful + each.overdue for each in found] == [0, 1]


@pytest.mark.parametrize(("slow", "unusual"), [(5, 8), (6, 0)])
def test_slow_work_excuses_any_number_once_it_is_more_than_a_tenth(slow, unusual):
    found = long_after([1] * (50 - slow) + [10] * slow, [5] * 8)
    assert found.doubtful + found.overdue == unusual


@EITHER
@pytest.mark.parametrize(
    ("count", "length", "usual", "limit"),
    [
        pytest.param(50, 1500, 0.1, 400, id="20 intervals"),
        pytest.param(500, 3000, 0.1, 300, id="a tenth of the run"),
        pytest.param(500, 1500, 2.5, 250, id="100 durations"),
    ],
)
def test_slow_work_excuses_a_silence_only_up_to_a_limit(decide, count, length, usual, limit):
    ended = Ended(np.linspace(300, 1000, count), np.where(np.arange(count) % 10, usual, 300))
    ends = 1000 + 0.95 * limit, 1000 + 1.05 * limit
    found = [decide(np.array([1000.0]), ended, (now - length, now)) for now in ends]
    assert [each.standstill for each in found] == [None, 1000]


@pytest.mark.parametrize(("now", "standstill"), [(129, None), (131, 110)])
def test_a_silence_counts_from_twice_the_wait_for_the_first_end(now, standstill):
    ended = Ended(np.linspace(10, 110, 201), np.linspace(10, 60, 201))
    assert judge(np.array([51.0]), ended, (0, now)).standstill == standstill


@pytest.mark.parametrize(("now", "standstill"), [(119, None), (121, 100)])
def test_overdue_work_is_a_standstill_after_twice_the_usual_gap(now, standstill):
    ended = Ended(np.arange(10.0, 101, 10), np.ones(10))
    assert judge(np.array([99.5]), ended, (0, now))[:2] == (1, standstill)


@pytest.mark.parametrize(("start", "expected"), [(89.0, (1, 89)), (91.0, (0, None))])
def test_after_work_that_took_no_time_a_tenth_of_the_run_is_too_long(start, expected):
    arguments = np.array([start]), Ended(np.zeros(3), np.zeros(3)), (0, 100)
    assert judge(*arguments)[:2] == expected
    assert from_totals(*arguments).overdue == expected[0]


@pytest.mark.parametrize(("count", "overdue"), [(99, 0), (100, 1)])
def test_a_hundred_pieces_that_kept_their_turn_show_that_one_was_left_behind(count, overdue):
    starts = np.arange(float(count))
    ends = np.maximum(
        starts + 0.5, np.select([starts < 20, (starts > 30) & (starts < 50)], [20, 50])
    )
    assert judge(np.array([90.5]), Ended(ends, ends - starts), (0, 100)).overdue == overdue


@pytest.mark.parametrize(("now", "overdue"), [(108, 0), (110, 5)])
def test_without_ages_the_open_work_is_taken_to_be_the_latest(now, overdue):
    found = estimate(Counted(100, 95, 0, 100, 101, None, None), (0, now))
    assert found == OpenWork(overdue, None, sum(now - start for start in range(96, 101)))


def test_totals_without_open_work_have_no_verdict_and_groups_add_up():
    assert estimate(Counted(5, 5, 0, 4, 5, None, None), (0, 100)) == OpenWork()
    groups = [OpenWork(1, 30, 5, 2), OpenWork(), OpenWork(2, 20, 6, 3)]
    assert together(groups, last_end=30) == OpenWork(3, 30, 11, 5)
    assert together(groups, last_end=31).standstill is None


def test_aggregates_take_a_queue_to_be_twice_as_old_as_its_mean():
    def verdict(mean_age):
        return estimate(Counted(110, 100, 0, 110, 110, lambda _: 5, 10 * mean_age), (0, 110))

    assert (verdict(4.9).doubtful + verdict(4.9).overdue, verdict(5.1).overdue) == (0, 5)


@pytest.mark.parametrize("ids", ["abcd", "aaaa", [None] * 4])
def test_saved_requests_are_matched_by_their_ids_or_their_clients_and_times(ids, tmp_path):
    sim = Simulation(1)

    def send(correlation_id, client, start, duration):
        yield start
        with sim.telemetry.context(correlation_id=correlation_id):
            sim.telemetry.emit(request.Started(client))
            yield duration
            sim.telemetry.emit(request.Finished(client, "ok", None, duration))

    requests = [("web", 0.05, NEVER), ("app", 0.1, NEVER), ("web", 0.1, 0.7), ("web", 0.3, NEVER)]
    for correlation_id, each in zip(ids, requests, strict=True):
        sim.process(send(correlation_id, *each))
    sim.run(until=1)
    unfinished = main_work(Recording.load(sim.recording.save(tmp_path / "run"))).unfinished
    assert unfinished["client", "start"].rows() == [("web", 0.05), ("app", 0.1), ("web", 0.3)]


def jobs_of(clients, until):
    """Return a run in which each client sends requests, given as durations by their starts."""
    sim = Simulation(1)
    for name, jobs in clients.items():
        Workload(sim, name, timestamps(list(jobs)), lambda jobs=jobs: sim.sleep(jobs[sim.now]))
    sim.run(until=until)
    return sim.recording


def test_a_client_without_ended_work_is_judged_by_that_of_the_others():
    work = main_work(jobs_of({"web": dict.fromkeys(range(10), 0.01), "new": {99: NEVER}}, 100))
    assert work.open_work["new"][:2] == (1, None)


@pytest.mark.parametrize(("clients", "overdue"), [("a", 1), ("ab", 0)])
def test_each_further_client_with_open_work_raises_the_evidence_needed(clients, overdue):
    run = jobs_of({name: {0: 1, 1000: NEVER} for name in clients}, 1025)
    assert len(main_work(run).overdue) == overdue
    assert together(main_work(run).open_work.values()).doubtful == len(clients) - overdue


def test_an_investigation_dates_the_oldest_overdue_work():
    run = jobs_of({"web": dict.fromkeys(range(400), 0.5) | {40: NEVER, 45: NEVER}}, 400)
    found = lab.investigate(run)
    assert found.status == "changed"
    assert "began at 40 s" in found.overdue


def test_ids_decide_which_saved_request_is_open_if_several_began_together(tmp_path):
    sim, durations = Simulation(1), iter([NEVER, 1])
    Workload(sim, "web", timestamps([0, 0]), lambda: sim.sleep(next(durations)))
    sim.run(until=2)
    first = sim.recording.frame("request.started")["correlation_id"][0]
    for run in (sim.recording, Recording.load(sim.recording.save(tmp_path / "run"))):
        unfinished = main_work(run).unfinished
        assert unfinished["correlation_id"].to_list() == [first]
        assert unfinished["duration"].dtype.is_float()


@pytest.mark.parametrize(("delay", "overdue"), [(0, 1), (3600, 0)])
def test_aggregates_do_not_call_a_message_overdue_before_its_time(delay, overdue):
    sim = Simulation(1, keep="aggregates")
    Queue(sim, "jobs").offer("later", delay=delay)
    sim.run(until=100)
    assert counted_messages(sim.aggregates).open_work.overdue == overdue


@pytest.mark.parametrize(("waiting", "since"), [(1, None), (5, 40)])
def test_one_open_piece_is_no_standstill_but_several_that_wait_in_vain_are(waiting, since):
    work = Counted(40 + waiting, 40, 0, 50, 40, quantile=None, total_age=50 * waiting)
    assert silent_since(work, (0, 100)) == since
