"""The jobs that requests leave behind have metrics, timed from publishing."""

import pytest

from foundation_lab import lab
from foundation_lab.reporting import summarise
from tests.analytics.utilisation import stations

MAILER = "{kind: server, workers: 1, endpoints: {send: 2}}"
IN_BACKGROUND = "[1, {call: mailer.send, background: true}]"
QUEUE = (
    "{kind: queue}, smtp: {kind: backend, service_time: 2, concurrency: 9}, "
    "worker: {kind: consumer, queue: mailer, call: [smtp], concurrency: 1}"
)


@pytest.fixture
def system(tmp_path):
    def write(steps=IN_BACKGROUND, mailer=MAILER, client="web"):
        path = tmp_path / "system.yaml"
        path.write_text(
            "name: system\ndescription: A test.\nseed: 1\nhorizon: 8\n"
            f"services: {{api: {{kind: server, workers: null, endpoints: {{post: {steps}}}}}, "
            f"mailer: {mailer}}}\n"
            f"workloads: {{{client}: "
            "{call: [api], arrivals: {kind: timestamps, seconds: [0, 0, 0, 0]}}}"
        )
        return path

    return write


def estimates(path, *metrics, **options):
    results = lab.sweep(path, seeds=1, workers=0, metrics=metrics, **options)
    return results.summary()["estimate"].to_list()


@pytest.mark.parametrize("keep", ["aggregates", "events"])
@pytest.mark.parametrize(("steps", "mailer"), [(IN_BACKGROUND, MAILER), ("[1, mailer]", QUEUE)])
def test_jobs_are_timed_with_their_wait(system, steps, mailer, keep):
    names = ("mean", "mailer.mean", "mailer.max", "mailer.started", "mailer.in_flight")
    assert estimates(system(steps, mailer), *names, keep=keep) == [1, 5, 8, 4, 1]


def test_the_replicas_of_a_consumer_count_together(system):
    path = system(mailer=f"{{kind: replica_set, replicas: 2, backend: {MAILER}}}")
    assert estimates(path, "mailer.mean", "mailer.finished") == [3, 4]


def test_failed_jobs_lower_the_success_of_the_consumer_only(system):
    path = system(mailer=MAILER.replace("send: 2", "send: [2, error_rate: 1]"))
    assert estimates(path, "success", "mailer.success") == [1, 0]


def test_a_client_keeps_the_name_that_it_shares_with_a_consumer(system):
    assert estimates(system(client="mailer"), "mailer.mean", "mailer.jobs.mean") == [1, 5]


def test_a_server_that_is_waited_for_is_not_a_consumer(system):
    assert lab.sweep(system("mailer.send"), seeds=1, workers=0).consumers == []


def test_consumers_are_in_the_default_summary_and_on_the_page(system):
    results = lab.sweep(system(), {"services.mailer.workers": [1, 4]}, seeds=1, workers=0)
    p99 = results.summary().filter(metric="mailer.p99")["estimate"].to_list()
    assert p99 == pytest.approx([8, 2], rel=0.02)
    assert "from publishing" in results.view()._repr_html_()
    assert "`mailer` p99 latency fell" in results.headline
    assert not [name for name in results.frame.columns if name.startswith("mailer.")]


def test_the_summary_of_a_run_has_the_time_from_publishing(system):
    servers = {each.name: each for each in summarise(lab.run(system())).servers}
    assert servers["mailer"].duration.max == 6


def test_consumer_has_the_rate_of_its_jobs_and_those_that_hang():
    jobs = [(0, 0.1), (1, 0.1), (2, 1e9)]
    results = lab.sweep(
        lambda seed: stations.served("consumer", 1, jobs), seeds=1, until=100, workers=0
    )
    (consumer,) = results.runs[0].finished[0].consumers
    assert (consumer.throughput, consumer.stuck) == (0.02, 1)


@pytest.mark.parametrize(("steps", "mailer"), [(IN_BACKGROUND, MAILER), ("[1, mailer]", QUEUE)])
def test_warm_up_leaves_out_the_jobs_that_started_in_it(system, steps, mailer):
    names = ("mailer.mean", "mailer.finished")
    assert estimates(system(steps, mailer), *names, warm_up=4) == [None, 2]


def test_latency_of_a_server_leaves_out_its_failed_jobs(system):
    failing = "{kind: server, workers: 1, queue_limit: 1, endpoints: {send: 2}}"
    path = system(mailer=failing)
    assert estimates(path, "mailer.mean", "mailer.success") == [3, 0.5]
    assert estimates(path, "mailer.mean", keep="aggregates") == [None]


@pytest.mark.parametrize("keep", ["aggregates", "events"])
def test_messages_that_a_queue_refuses_are_failures_of_that_queue(system, keep):
    path = system("[1, mailer]", QUEUE.replace("kind: queue", "kind: queue, capacity: 1"))
    (row,) = lab.percentiles(lab.run(path), stream="mailer").frame.to_dicts()
    assert row["error_rate"] > 0
    found = estimates(path, "mailer.count", "mailer.error_rate", keep=keep)
    assert found == [row["count"], row["error_rate"]]
