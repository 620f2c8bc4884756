"""The ages of open work follow from the sums that aggregates keep."""

import pytest

import foundation_lab as fl
from foundation_lab.recording.work.from_aggregates import counted_messages, counted_requests
from foundation_lab.recording.work.overdue import Counted, estimate


@pytest.mark.parametrize("until", [0.75, 9])
def test_the_age_of_a_request_that_was_overtaken_is_exact(until):
    sim = fl.Simulation(1, keep="aggregates")
    fl.Workload(
        sim, "web", fl.timestamps([0, 0.25, 0.5]), lambda: sim.sleep(0.125 if sim.now else 99)
    )
    sim.run(until=until)
    found = {name: own.open_work for name, own in counted_requests(sim.aggregates).items()}
    assert found["web"].total_age == pytest.approx(until)


def test_the_time_that_handled_messages_waited_is_no_part_of_the_age_of_open_ones():
    sim = fl.Simulation(1, keep="aggregates")
    queue = fl.Queue(sim, "jobs")
    fl.Consumer(sim, "worker", queue, lambda _: sim.sleep(2))
    fl.Workload(sim, "web", fl.timestamps([0, 0, 1]), lambda: queue.publish("job"))
    sim.run(until=5)
    assert counted_messages(sim.aggregates, "jobs").open_work.total_age == pytest.approx(5 - 1)


@pytest.mark.parametrize(("mean_age", "standstill"), [(49, None), (51, 800)])
def test_a_silence_counts_only_for_twice_the_mean_age_of_the_open_work(mean_age, standstill):
    def quantile(share):
        return 0.1 if share < 0.9 else 90

    work = Counted(1002, 1000, 0, 990, 800, quantile, total_age=2 * mean_age)
    assert estimate(work, (0, 1000)).standstill == standstill
