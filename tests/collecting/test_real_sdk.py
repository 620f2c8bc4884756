"""The tutorial on `collect`, with Flask and OpenTelemetry's own instrumentation and exporter."""

import json
import os
import re
import shlex
import signal
import socket
import subprocess
import sys
import venv
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path

import pytest

import foundation_lab
from foundation_lab import Recording, Simulation, lab
from foundation_lab.alerting import PatternRule
from tests import downloads
from tests.manual.blocks import is_shown

pytestmark = [
    pytest.mark.download,
    pytest.mark.timeout(300),  # the first test includes the installation
    pytest.mark.skipif(sys.platform == "win32", reason="it runs the commands of a POSIX shell"),
]

ROOT = Path(__file__).parents[2]
TUTORIAL = (ROOT / "docs/collecting.md").read_text(encoding="utf-8")
(APP,) = re.findall(r"```python\n(.*?)```", TUTORIAL, re.DOTALL)
(SUMMARY,) = re.findall(r"```text\n(.*?)```", TUTORIAL, re.DOTALL)
(INSTALL, COLLECT, LEARN), (BEFORE, AFTER, COMPARE) = (
    block.splitlines() for block in re.findall(r"```sh\n(.*?)```", TUTORIAL, re.DOTALL)
)

TESTS = """
from app import app

app.get("/health")(lambda: "ok")

def test_routes():
    for number in range(60):
        for path in (f"/cart/{number}", "/health"):
            assert app.test_client().get(path).status_code == 200
"""

PAYS = """
from foundation_lab import telemetry

def pay():
    for amount in (9.5, 700):
        telemetry.emit("shop.order.paid", amount=amount, customer="ann", first=True, items=["a"])
"""


@pytest.fixture(scope="module")
def programs(tmp_path_factory):
    """The folder with the programs of the application's own environment."""
    folder = tmp_path_factory.mktemp("application")
    venv.create(folder, symlinks=True)
    packages = (*INSTALL.split()[2:], "pytest", "msgspec")  # `telemetry` needs the last
    downloads.pip("--python", folder / "bin/python", "install", "--no-compile", *packages)
    return folder / "bin"


@pytest.fixture
def start(programs, tmp_path):
    (tmp_path / "app.py").write_text(APP)

    def line_of_tutorial(line, **variables):
        own = f"{shlex.quote(sys.executable)} -m foundation_lab.cli"
        path = f"{programs}{os.pathsep}{os.environ['PATH']}"
        return subprocess.Popen(
            ["sh", "-c", f"exec env {line.replace('foundation-lab', own)}"],
            cwd=tmp_path,
            env=os.environ | variables | {"PATH": path},
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            start_new_session=True,
            preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),  # noqa: PLW1509  (a shell may ignore it)
        )

    return line_of_tutorial


def output_of(process, code=0):
    out, errors = process.communicate()
    assert process.returncode == code, out + errors
    return out


@pytest.mark.server
def test_three_commands_give_a_model(start, tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    process = start(COLLECT, PORT=str(port))
    try:
        next(line for line in process.stderr if "Running on" in line)
        for number in range(100):
            with closing(HTTPConnection("127.0.0.1", port)) as connection:
                connection.request("GET", f"/cart/{number}")
                assert connection.getresponse().read() == b"ok"
    finally:
        process.send_signal(signal.SIGINT)
        _, printed = process.communicate()
    assert process.returncode == 0, printed
    assert is_shown(f"...{SUMMARY}...", printed), printed
    recording = Recording.load(tmp_path / "runs/shop")
    assert recording.calls["operation"].to_list() == ["GET /cart/<int:number>"] * 100
    assert set(recording.calls["service"]) == {"shop"}
    assert "metric.sample" in recording.counts
    assert (tmp_path / "runs/shop/report.html").is_file()
    assert "learned from 100 calls" in output_of(start(LEARN))


@pytest.mark.server
def test_compare_finds_the_slower_route_in_two_runs_of_pytest(start, tmp_path):
    (tmp_path / "test_app.py").write_text(TESTS)
    output_of(start(BEFORE, DELAY="0.005"))
    output_of(start(AFTER, DELAY="0.05"))
    findings = json.loads(output_of(start(f"{COMPARE} --json"), code=1))["findings"]
    slower = str([each["conditions"] for each in findings if each["is_regression"]])
    assert "/cart/" in slower


def test_emitted_events_come_back_as_in_a_simulation(programs, tmp_path, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(Path(foundation_lab.__file__).parents[1]))
    program = f"{PAYS}\ntelemetry.forward_events()\npay()"
    command = [programs / "opentelemetry-instrument", programs / "python", "-c", program]
    large = PatternRule(
        name="large", event="shop.order.paid", where={"amount": 700}, quiet_period=99
    )
    done = lab.collect(command, out=tmp_path / "shop", rules=[large])

    sim, names = Simulation(), {}
    exec(PAYS, names)
    sim.call_at(1, names["pay"])
    sim.run()
    real, simulated = (each.frame("shop.order.paid") for each in (done.recording, sim.recording))
    assert real.schema == simulated.schema
    assert real[:, -4:].equals(simulated[:, -4:])
    assert "log.record" not in done.recording.counts
    assert [(each.rule, each.state) for each in done.alerts] == [("large", "firing")]
    assert lab.backtest(sim.recording, [large]).counts["firing"].to_list() == [1]
