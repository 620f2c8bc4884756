"""The commands of the manual and of `--help` that name a server run against a real one."""

# lab: allow-sleep-in-file real servers start in real time
import re
import shlex
import shutil
import subprocess
import sys
import time
from contextlib import ExitStack

import pytest

from foundation_lab import Recording
from foundation_lab.scenario.load import load_scenario
from tests.cli.examples import SERVER_EXAMPLES
from tests.formats.servers.programs import free_addresses, jaeger, prometheus
from tests.manual.blocks import blocks_of, run_command, shell_lines

PROMETHEUS, JAEGER = "http://localhost:9090", "http://localhost:16686"
"""The addresses in the examples. The tests replace them with those of their own servers."""

(WITH_SERVERS,) = (block for block in blocks_of("inputs") if PROMETHEUS in block.text)
EXPORT, *OF_MANUAL = shell_lines(WITH_SERVERS)
COMMANDS = sorted({*OF_MANUAL, *(f"foundation-lab {example}" for example in SERVER_EXAMPLES)})
RULES = "groups: [{name: shop, rules: [{alert: ShopDown, expr: up == 0, for: 1m}]}]"
SAMPLES, TRACES = 80, 200
SCRAPE_INTERVAL = 15


def commands_for(address, name):
    return [line for line in COMMANDS if line.startswith(f"foundation-lab {name} {address}")]


@pytest.fixture(scope="module")
def metrics(tmp_path_factory):
    """A Prometheus whose target was down for two minutes, about half an hour ago."""
    start = int(time.time()) - 2400
    samples = [
        ('up{job="shop"}', int(not 40 <= number < 48), start + number * SCRAPE_INTERVAL)
        for number in range(SAMPLES)
    ]
    with prometheus(tmp_path_factory.mktemp("prometheus"), samples) as url:
        yield url


@pytest.fixture(scope="module")
def traces():
    """A Jaeger with the traces of one service, which began ten minutes ago."""
    start = int(time.time()) - 600
    spans = [
        {
            "traceId": f"{number:032x}",
            "id": f"{1:016x}",
            "name": "get",
            "kind": "SERVER",
            "timestamp": start * 10**6 + number * 100_000,
            "duration": 20_000,
            "localEndpoint": {"serviceName": "shop"},
        }
        for number in range(1, TRACES + 1)
    ]
    with jaeger(spans) as url:
        yield url


@pytest.fixture
def run(tmp_path, monkeypatch):
    """Return a function that runs a command with the manual's headers, and returns its output."""
    monkeypatch.setenv(*shlex.split(EXPORT)[1].split("=", 1))
    monkeypatch.setenv("FOUNDATION_LAB_CACHE", "off")

    def succeed(line):
        code, printed = run_command(line, tmp_path)
        assert code == 0, printed
        return printed

    return succeed


def test_every_command_with_an_address_has_a_test():
    tested = [(PROMETHEUS, "alerts"), (PROMETHEUS, "import"), (JAEGER, "import"), (JAEGER, "learn")]
    assert {line for each in tested for line in commands_for(*each)} == set(COMMANDS)


@pytest.mark.parametrize("line", commands_for(PROMETHEUS, "alerts"))
@pytest.mark.server
def test_rule_fires_in_the_past_of_prometheus(line, metrics, run, tmp_path):
    (tmp_path / "rules.yaml").write_text(RULES)
    printed = run(line.replace(PROMETHEUS, metrics))
    assert re.search(r"for=1m +ShopDown +1 " if "--vary" in line else r"Alerts: 1\b", printed)


@pytest.mark.parametrize("line", commands_for(PROMETHEUS, "import"))
@pytest.mark.server
def test_samples_of_prometheus_are_imported(line, metrics, run, tmp_path):
    folder = run(line.replace(PROMETHEUS, metrics)).splitlines()[0]
    assert Recording.load(tmp_path / folder).counts["metric.sample"] == SAMPLES


@pytest.mark.parametrize("line", commands_for(JAEGER, "import"))
@pytest.mark.server
def test_traces_of_jaeger_are_imported(line, traces, run, tmp_path):
    folder = run(line.replace(JAEGER, traces)).splitlines()[0]
    assert Recording.load(tmp_path / folder).calls.height == TRACES


@pytest.mark.parametrize("line", commands_for(JAEGER, "learn"))
@pytest.mark.server
def test_model_is_learned_from_jaeger(line, traces, run, tmp_path):
    run(line.replace(JAEGER, traces))
    assert list(load_scenario(tmp_path / "shop.yaml").services) == ["shop"]


@pytest.mark.server
def test_experiment_runs_on_the_dask_cluster_of_the_manual(run, tmp_path):
    pytest.importorskip("distributed")
    scheduler, dashboard = free_addresses(2)
    own = {"127.0.0.1:8786": scheduler, "127.0.0.1:8787": dashboard}
    start_scheduler, start_workers, experiment = (
        re.sub("|".join(own), lambda found: own[found[0]], line).removesuffix(" &")
        for line in shell_lines(blocks_of("runtime")[0])
    )
    start_scheduler += f" --port {scheduler.rpartition(':')[2]}"
    quick = "--seeds 2 --until 1s --json"
    with ExitStack() as stack:
        for line in (start_scheduler, start_workers):
            command = [sys.executable, "-m", *shlex.split(line)]
            process = stack.enter_context(subprocess.Popen(command, stderr=subprocess.DEVNULL))
            stack.callback(process.terminate)
        on_cluster = run(f"{experiment} {quick}")
    shutil.rmtree(tmp_path / "runs")  # or the stored results would be used again
    assert on_cluster == run(f"{experiment.partition('--scheduler')[0]} {quick} --workers 0")
