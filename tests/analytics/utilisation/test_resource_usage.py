"""Periods and inputs of `resource_usage`; tests/simulation/simpy_recording checks its figures."""

import polars as pl
import pytest
import simpy

from foundation_lab import Backend, Simulation, Workload, analytics, formats, lab, timestamps
from foundation_lab.analytics.results.captions import about_of
from foundation_lab.recording.recording import Recording


def recorded(**options):
    """Customers arrive at 0, 1 and 6, and are served from 0 to 4, 4 to 8 and 8 to 12."""

    def customer(at):
        yield env.timeout(at)
        with desk.request() as turn:
            yield turn
            yield env.timeout(4)

    with lab.record(**options) as runs:
        env = simpy.Environment()
        desk = simpy.Resource(env)
        for at in (0, 1, 6):
            env.process(customer(at))
        env.run(until=18)
    return runs


def figures(usage):
    return usage.select("requests", "utilisation", "mean_queue", "mean_wait", "still_waiting").row(
        0
    )


def test_warm_up_cuts_levels_at_its_end_and_leaves_out_earlier_requests(tmp_path):
    expected = (1, 10 / 16, 4 / 16, 2, 0)
    assert figures(analytics.resource_usage(recorded()[0], start=2)) == expected
    saved = Recording.load(recorded(warm_up=2)[0].save(tmp_path / "run"))
    assert figures(analytics.resource_usage(saved)) == expected
    assert figures(analytics.resource_usage(saved, start=0))[0] == 3


def test_end_leaves_later_grants_waiting():
    assert figures(analytics.resource_usage(recorded()[0], end=7)) == (3, 1, 4 / 7, 1.5, 1)


def test_frame_of_events_is_refused():
    with pytest.raises(TypeError, match="the recording itself"):
        analytics.resource_usage(recorded()[0].frame("simpy.resource"))


def test_recording_without_a_model_has_no_rows():
    usage = analytics.resource_usage(Simulation().recording)
    assert (usage.height, usage.columns) == (0, analytics.resource_usage(recorded()[0]).columns)


def test_period_has_the_usage_of_that_time_in_the_whole_run():
    run = recorded()[0]
    expected = analytics.resource_usage(run, start=2, end=9)
    assert analytics.resource_usage(run.between(2, 9)).equals(expected)


def test_mistakes_name_their_remedy(tmp_path):
    runs = recorded()
    with pytest.raises(TypeError, match=r"runs\[0\]"):
        analytics.resource_usage([runs[0], runs[0]])
    with pytest.raises(ValueError, match="empty period"):
        analytics.resource_usage(runs[0], start=18)
    with pytest.raises(ValueError, match="the whole recording"):
        analytics.resource_usage(lab.load(runs[0].between(2, 9).save(tmp_path / "period")))
    with pytest.warns(match="time_unit="), pytest.raises(ValueError, match="model's time unit"):
        analytics.resource_usage(runs[0], start="5m")


def test_a_model_is_measured_in_its_own_unit():
    usage = analytics.resource_usage(recorded()[0], start=0, end=12)
    assert figures(usage) == (3, 1, 5 / 12, 5 / 3, 0)
    assert usage.schema["requests"] == pl.Int64
    assert (about_of(usage).rows, about_of(usage).in_model_time) == (
        "1 resource from time 0 to 12",
        True,
    )


def test_windows_of_a_model_are_in_its_own_unit_and_have_no_groups():
    (run,) = recorded()
    assert analytics.resource_usage(run, window=8)["utilisation"].to_list() == [1, 0.5, 0]
    assert about_of(analytics.resource_usage(run, by="owner")).groups == ("owner",)
    with pytest.warns(match="time_unit="), pytest.raises(ValueError, match="model's time unit"):
        analytics.resource_usage(run, window="8s")
    with pytest.raises(ValueError, match="combined with window"):
        analytics.resource_usage(run, window=8, by="owner")


def test_table_of_services_shows_rejections_only_if_there_are_some():
    def run(calls):
        sim = Simulation()
        db = Backend(sim, "db", service_time=1, concurrency=1, queue_limit=0)
        Workload(sim, "web", timestamps([0] * calls), db.request)
        sim.run(until=2)
        return sim.recording

    calm, full = (about_of(analytics.resource_usage(run(calls))) for calls in (1, 2))
    assert set(full.main_columns) - set(calm.main_columns) == {"rejected"}
    over_time = about_of(analytics.resource_usage(run(1), window=1))
    assert (over_time.groups, over_time.main_columns) == (("resource",), ())


def test_empty_table_names_the_function_that_helps():
    imported = formats.read_calls(pl.DataFrame({"time": [1, 2], "duration": 0.5}), unit="s")
    assert "lab.learn" in about_of(analytics.resource_usage(imported)).notes[0]
    assert "lab.record" in about_of(analytics.resource_usage(Simulation().recording)).notes[0]
