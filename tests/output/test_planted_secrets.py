"""Plants secrets in a careless model, and looks for them in all that is written about it."""

import logging
import re
import shutil
from pathlib import Path

import pytest

from tests.alerting.notifying.web_server import Server
from tests.cli.running import command_line
from tests.output.reading import text_in

pytest_plugins = ["pytester"]

PLANTED = {"PASSWORD": "x7Qp2", "API_KEY": "k3yOfTheShop", "PIN": "48219"}
SECRETS = re.compile(r"x7Qp2|k3yOfTheShop|(?<![\w.])48219\b|dbPass9|hookToken7")

SHOP = "careless.py:shop --until 40"
FEW = "--workers 0 --seeds 2"
BUGS = ("build", "run", "own_run", "task", "invariant", "field")
LIMIT = "--at-most web.p99=1s"
REPORTS = [f"report saved --out report.{ending}" for ending in ("html", "md", "xlsx")]
FORMATS = ("parquet", "csv", "xlsx", "json", "otlp", "chrome")

SESSIONS = {
    **{
        f"run with {bug}": [f"run {SHOP} --set bug={bug} --out saved", *REPORTS[1:]] for bug in BUGS
    },
    "exports": [
        f"run {SHOP} --out saved --json",
        "print-events saved",
        "reproduce saved --model careless.py:shop",
        *(f"export saved --format {name}" for name in FORMATS),
    ],
    "aggregates": [f"run {SHOP} --set bug=run --keep aggregates --out saved.json"],
    "simpy": ["run careless.py:line --until 5 --out saved"],
    "script": ["run script.py --out saved"],
    "sweep": [
        f"sweep {SHOP} {FEW} --vary bug=none,{','.join(BUGS)} --out saved --page page.html",
        *REPORTS,
    ],
    "workers": [f"sweep {SHOP} --workers 1 --seeds 1 --vary bug=none,run,warning --json"],
    "gate": [
        f"gate {SHOP} {FEW} {LIMIT} --set bug={bug} --markdown {bug}.md --junit {bug}.xml"
        for bug in ("run", "task")
    ],
    "find": [f"find {SHOP} rate=1,2 {LIMIT} --set bug=run --workers 0 --out saved"],
    "fault sweep": [
        f"fault-sweep {SHOP} {FEW} {LIMIT} --set bug={bug}" for bug in ("build", "run", "task")
    ],
    "schedules": [
        f"fault-sweep {SHOP} --workers 0 --schedules 2 --set bug={bug}"
        for bug in ("run", "task", "invariant")
    ],
    "rerun": [
        f"run {SHOP} --set bug=own_run --out saved",
        "reproduce saved --model careless.py:shop",
        "run saved --model careless.py:shop --set bug=build",
    ],
    "validate": ["validate careless.py:shop --set bug=build"],
    "pdf": [f"run {SHOP} --set bug=run --no-report --out saved", "report saved --out report.pdf"],
    "pytest": [],
}

TEST = """
from contextlib import suppress
from careless import fail
from foundation_lab import telemetry
from foundation_lab.testing import assert_event

def test_order(sim):
    sim.telemetry.attach("audit", "db.query.exception", fail)
    with suppress(ConnectionError), telemetry.span("db.query"):
        fail()
    assert_event(sim, "db.query.stop", within=1)
"""


@pytest.fixture
def folder(pytester, monkeypatch):
    server = Server()
    server.next = [(404, {"Link": "/hook/hookToken7"}, "no such hook: hookToken7")]
    variables = {"DATABASE": "postgres://shop:dbPass9@db.test", "HOOK": f"{server.url}/hookToken7"}
    for name, value in {**PLANTED, **variables, "NO_PROXY": "127.0.0.1"}.items():
        monkeypatch.setenv(name, value)
    shutil.copy(Path(__file__).with_name("careless_model.py"), pytester.path / "careless.py")
    pytester.makepyfile(script="from careless import line\nline(password='').run()", test_it=TEST)
    yield pytester.path
    server.close()


@pytest.mark.filterwarnings("default")
@pytest.mark.parametrize(
    "session",
    [pytest.param(name, marks=[pytest.mark.browser] * (name == "pdf")) for name in SESSIONS],
)
def test_no_secret_reaches_a_file_a_log_or_the_terminal(session, folder, pytester, caplog):
    caplog.set_level(logging.CRITICAL, "asyncio")  # it logs the tracebacks of the user's own tasks
    caplog.set_level(logging.DEBUG)
    outputs = {}
    for command in SESSIONS[session]:
        done = command_line(*command.split(), folder=folder)
        outputs[command] = done.stdout + done.stderr
    if session == "pytest":
        done = pytester.runpytest_subprocess("--lab-artifacts=kept", "--junitxml=junit.xml")
        outputs["pytest"] = "\n".join([*done.outlines, *done.errlines])
    outputs["log"] = caplog.text
    for path in filter(Path.is_file, folder.rglob("*")):
        outputs[str(path.relative_to(folder))] = text_in(path.read_bytes())

    places = {name: SECRETS.search(text) for name, text in outputs.items()}
    leaks = {name: at.string[: at.end()][-100:] for name, at in places.items() if at}
    assert leaks == {}
    # The errors themselves have arrived, and can be read.
    assert "db.test" in outputs.get("report.pdf", "".join(outputs.values()))
