"""The journeys through a queue with a backlog have the latencies that they get in a longer run."""

import polars as pl
import pytest

import foundation_lab as fl
from foundation_lab import lab

END = 40.25


def pipeline(seed=1, *, packing=1.0):
    """Orders arrive twice a second, and only `packing` can be too slow for that."""
    sim = fl.Simulation(seed)
    first, second, third = (fl.Queue(sim, name) for name in ("picking", "packing", "shipping"))

    def step(seconds, then):
        yield seconds
        if then is not None:
            yield from then.publish("order")

    fl.Consumer(sim, "picker", first, lambda _: step(0.9, second), concurrency=4)
    fl.Consumer(sim, "packer", second, lambda _: step(packing, third))
    fl.Consumer(sim, "shipper", third, lambda _: step(1.3, None), concurrency=4)
    fl.Workload(sim, "web", fl.constant_rate(2), lambda: step(0.4, first))
    return sim


def end_to_end(run):
    return lab.percentiles(run).frame.filter(stream="web (end to end)").row(0, named=True)


def test_journeys_before_and_behind_the_backlog_are_followed_too():
    run = lab.run(pipeline, until=END)
    true = lab.run(pipeline, until=3 * END).work("journeys").filter(pl.col("start") < END)

    found = end_to_end(run)
    assert found["count"] == len(true)
    assert found["p50"] == pytest.approx(true["duration"].median())
    assert found["p99"] == pytest.approx(true["duration"].quantile(0.99, "linear"))


def test_streams_without_a_backlog_are_followed_too():
    run = lab.run(pipeline, until=END)
    counts = dict(lab.percentiles(run).frame["stream", "count"].rows())
    assert counts["web"] == len(run.work("web")) > len(run.requests)
    assert counts["picking"] == len(run.work("messages").filter(service="picking"))


def test_journeys_of_a_healthy_pipeline_are_merely_cut_off():
    run = lab.run(pipeline, until=END, overrides={"packing": 0.3})
    assert end_to_end(run)["count"] == len(run.work("journeys"))


def with_dead_letters(seed=1, *, has_reader=False):
    """The last job is still being retried when the run ends at 10 s, and is given up at 11.5 s."""
    sim = fl.Simulation(seed)
    letters = fl.Queue(sim, "letters")
    jobs = fl.Queue(sim, "jobs", max_deliveries=2, retry_delay=6, dead_letters=letters)

    def handle(message):
        yield 0.25
        if message.published_at == 5:
            raise fl.BackendError("the job failed")

    fl.Consumer(sim, "worker", jobs, handle)
    if has_reader:
        fl.Consumer(sim, "reader", letters, lambda _: sim.sleep(3))
    fl.Workload(sim, "web", fl.constant_rate(1), lambda: jobs.publish("job"))
    return sim


@pytest.mark.parametrize(("has_reader", "end"), [(False, 11.5), (True, 14.5)])
def test_dead_letter_after_the_run_is_followed_only_if_a_consumer_reads_it(has_reader, end):
    run = lab.run(with_dead_letters, until=10, overrides={"has_reader": has_reader})
    assert run.facts.is_drained
    sequels = [sequel for each in run.facts.followed for sequel in each.sequels.values()]
    assert sequels == [("LATE_OK", end)]
    assert end_to_end(run)["error_rate"] == pytest.approx(1 / end_to_end(run)["count"])
