"""A result that shows the `wait` of messages also states their time in a prefetch buffer."""

import re

import numpy as np
import pytest

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.formatting import duration_text
from foundation_lab.recording.work.deliveries import buffer_times, deliveries_of


def laundry(seed=1, prefetch=6, log=None):
    """Shirts are prefetched, and socks are not. `log` gets each handled shirt's times."""
    sim = fl.Simulation(seed)
    shirts, socks = (fl.Queue(sim, name, visibility_timeout=None) for name in ("shirts", "socks"))

    def iron(message):
        began = sim.now
        buffered = began - message.delivery.since
        yield 2
        if log is not None:
            log.append((message.published_at, buffered))

    fl.Consumer(sim, "ironer", shirts, iron, prefetch=prefetch)
    fl.Consumer(sim, "folder", socks, lambda _: sim.sleep(1))
    fl.Workload(sim, "hotel", fl.poisson(0.45), lambda: shirts.publish("shirt"))
    fl.Workload(sim, "gym", fl.poisson(0.5), lambda: socks.publish("sock"))
    return sim


def logged(**arguments):
    log = []
    return lab.run(laundry(log=log, **arguments), until=300), log


def figures(log, start=0, end=np.inf):
    times = [buffered for published, buffered in log if start <= published < end]
    mean, longest = duration_text(np.mean(times)), duration_text(max(times))
    return f"prefetch buffer for a mean of {mean} at `shirts` (max {longest})"


@pytest.fixture(scope="module")
def prefetched():
    return logged()


@pytest.fixture(scope="module")
def plain():
    return logged(prefetch=1)[0]


@pytest.mark.parametrize(
    ("analysis", "arguments"),
    [
        (lab.percentiles, {}),
        (lab.percentiles, {"by": "consumer"}),
        (lab.percentiles, {"window": 60}),
        (lab.percentiles, {"stream": ["messages", "shirts"]}),
        (lab.histogram, {}),
        (lab.trends, {}),
        (lab.anomalies, {}),
        (lab.correlations, {}),
    ],
)
def test_each_analysis_of_waits_states_the_time_in_the_buffer(
    analysis, arguments, prefetched, plain
):
    run, log = prefetched
    result = analysis(run, column="wait", **arguments)
    assert f"{figures(log)}." in result.footer
    assert "prefetch" not in " ".join(result.cautions)
    assert "prefetch" not in str(analysis(plain, column="wait", **arguments))


def test_other_streams_and_columns_have_no_statement(prefetched):
    run, _ = prefetched
    assert "prefetch" not in str(lab.percentiles(run, column="wait", stream="socks"))
    assert "prefetch" not in str(lab.percentiles(run, stream="shirts"))
    assert "prefetch" not in str(lab.percentiles(run, series="queue.delivered.age"))


def test_the_statement_covers_only_the_selected_period(prefetched):
    run, log = prefetched
    expected = figures(log, 100, 150)
    assert expected != figures(log)
    assert expected in lab.percentiles(run, column="wait", start=100, end=150).footer
    assert expected in lab.percentiles(run.between(100, 150), column="wait").footer


def test_each_run_has_its_own_statement(prefetched, plain):
    run, log = prefetched
    footer = lab.percentiles({"one": plain, "six": run}, column="wait").footer
    assert re.findall(r"In run `(\w+)`", footer) == ["six"]
    assert figures(log) in footer


def test_a_sweep_pools_its_seeds(prefetched):
    results = lab.sweep(laundry, {"prefetch": [1, 6]}, seeds=[1, 2], until=300, workers=1)
    footer = lab.percentiles(results, column="wait").footer
    assert re.findall(r"With `prefetch=(\d)`", footer) == ["6"]
    assert figures(prefetched[1] + logged(seed=2)[1]) in footer


def burst(prefetch=3, *, until=20, crash=None):
    """Three parcels arrive together, and each takes 4 s."""
    sim = fl.Simulation(1)
    parcels = fl.Queue(sim, "parcels")
    packer = fl.Consumer(sim, "packer", parcels, lambda _: sim.sleep(4), prefetch=prefetch)
    sim.call_at(1, lambda: [parcels.offer(number) for number in range(3)])
    if crash is not None:
        fl.inject(sim, packer, fl.Crash(), when=fl.Window(start=crash, duration=100))
    sim.run(until=until)
    return sim.recording


@pytest.mark.parametrize(
    ("arguments", "began"),
    [({}, [1, 5, 9]), ({"until": 7}, [1, 5, 7]), ({"crash": 3}, [1, 3, 3])],
)
def test_time_in_a_buffer_ends_with_the_handler_a_crash_or_the_run(arguments, began):
    run = burst(**arguments)
    assert deliveries_of(run)["began"].to_list() == began
    shown = run.frame(fl.Queue.Delivered, ["message_id"])
    assert buffer_times(run, shown) == (("parcels", 3, sum(began) - 3, began[-1] - 1),)


@pytest.mark.parametrize("prefetch", [1, 3])
def test_tables_and_plots_state_the_time_in_the_buffer(prefetch, tmp_path):
    run = burst(prefetch)
    run.report(tmp_path / "report.html")
    texts = [
        run._repr_html_(),
        (tmp_path / "report.html").read_text(encoding="utf-8"),
        run.queues._repr_html_(),
        str(lab.percentiles(run, series="queue.delivered.wait")),
        lab.plot(lab.histogram(run, column="wait")).to_json(),
    ]
    for text in texts:
        assert bool(re.search(r"prefetch buffer for a mean of 4\ss", text)) == (prefetch > 1)
    assert run.queues["wait_mean"].to_list() == [0 if prefetch > 1 else 4]
