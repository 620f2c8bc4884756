"""IPython and pytest show the user's lines and the message, and our frames only for our bugs."""

import json
import re
import subprocess
import sys
from xml.etree import ElementTree as ET

import pytest

from foundation_lab._user_code.tracebacks import chain_of, down_to_original

MODEL = """
import asyncio, json
from foundation_lab import Backend, ErrorRate, Simulation, Timeout, Workload, lab, poisson, testing

def shop(request, concurrency=1):
    sim = Simulation(seed=1)
    db = Backend(sim, "db", service_time=0.01, concurrency=concurrency)
    timeout = Timeout(sim, "timeout", 1)
    Workload(sim, "web", poisson(10), lambda: timeout.call(lambda: request(db)))
    return sim

def look_up(db):
    yield from db.request()
    yield {}["tea"]

def parse(db):
    yield json.loads("tea")

def forget_from(db):
    yield db.request()

def nested(db):
    yield db.sim.process(look_up(db))

def reworded(db):
    try:
        yield from nested(db)
    except KeyError as error:
        raise KeyError("drinks") from error

def break_the_backend(db):
    del db.sim
    yield from db.request()

def expect(predicate):
    with testing.assert_event(shop(Backend.request), "request.finished", duration=predicate):
        pass

async def divide():
    await asyncio.sleep(1)
    return 1 / 0

async def divide_in_a_group():
    async with asyncio.TaskGroup() as group:
        group.create_task(divide())
"""

SLIPS = {
    "shop(look_up, concurrency=0)": ["concurrency=concurrency", "Expected an integer"],
    "shop(nested).run(5)": ['{}["tea"]', "process(look_up(db))", "in a request from 'web'"],
    "shop(reworded).run(5)": ["KeyError: 'tea'", "KeyError: 'drinks'"],
    "shop(forget_from).run(5)": ["yield db.request()", "use 'yield from'"],
    "shop(parse).run(5)": ['json.loads("tea")', "decoder.py"],
    "lab.run(lambda: shop(look_up), until=5)": ['{}["tea"]', "The simulation failed at t="],
    "lab.run(shop, untill=5)": ["did you mean until?"],
    "lab.swep": ["did you mean sweep?"],
    "lab.read('missing.log')": ["missing.log"],
    "Backend(Simulation())": ["missing 1 required"],
    "ErrorRate()": ["Missing required argument 'rate'"],
    "sim = Simulation(); Workload(sim, 'web', poisson(9), parse); sim.run(5)": ["parse() missing"],
    "Simulation().run_async(divide())": ["return 1 / 0", "ZeroDivisionError"],
    "expect(lambda duration: duration.seconds)": ["no attribute 'seconds'"],
    "testing.wait_for(Simulation(), lambda: False)": ["AssertionError"],
}
"""Mistakes of users, and what their tracebacks must show."""

BUGS = [
    "shop(break_the_backend).run(5)",
    "lab.run(lambda: shop(break_the_backend), until=5)",
    "sim = Simulation(); sim.stream = divmod; Backend(sim, 'db', service_time=1)",
]
"""Code that damages our objects, so that our code fails as it would with a bug."""

OUR_FRAME = re.compile(r"foundation_lab[/\\](?!\.venv)[\w/\\]+\.py:\d+")

SHELL = """
import contextlib, io, json, sys
from IPython.core.interactiveshell import InteractiveShell

shell = InteractiveShell.instance(colors="nocolor", ipython_dir=".")
outputs = {}
for cell in json.load(sys.stdin):
    with contextlib.redirect_stdout(io.StringIO()) as output, contextlib.redirect_stderr(output):
        shell.run_cell(cell)
    outputs[cell] = output.getvalue()
print(json.dumps(outputs))
"""

AS_IN_A_WIDGET = "try: shop(look_up, 0)\nexcept ValueError: get_ipython().showtraceback()"
IN_A_GROUP = "Simulation().run_async(divide_in_a_group())"
SHOW_ALL = "%xmode --show\n%tb"

UNITTEST = """
import unittest

class Shop(unittest.TestCase):
    def test_of_unittest(self):
        shop(nested).run(5)
"""


@pytest.fixture(scope="module")
def in_ipython(tmp_path_factory):
    """The output of each cell, by its code."""
    cells = json.dumps([MODEL, *BUGS, *SLIPS, IN_A_GROUP, AS_IN_A_WIDGET, SHOW_ALL]).encode()
    folder = tmp_path_factory.mktemp("ipython")
    command = [sys.executable, "-c", SHELL]
    return json.loads(subprocess.check_output(command, input=cells, cwd=folder))


@pytest.fixture(scope="module")
def in_pytest(tmp_path_factory):
    """The report of each failure, by the code of its test."""
    folder, lines = tmp_path_factory.mktemp("pytest"), [*BUGS, *SLIPS]
    tests = "".join(f"\ndef test_{number}():\n    {line}\n" for number, line in enumerate(lines))
    (folder / "test_shop.py").write_text(MODEL + tests + UNITTEST, encoding="utf-8")
    options = ["-p", "no:randomly", "-p", "no:langsmith_plugin", "--junitxml", "report.xml"]
    subprocess.run([sys.executable, "-m", "pytest", *options], cwd=folder, check=False)
    failures = [failure.text for failure in ET.parse(folder / "report.xml").iter("failure")]
    return dict(zip([*lines, UNITTEST], failures, strict=True))


@pytest.fixture(params=["in_ipython", "in_pytest"])
def shown(request):
    return request.getfixturevalue(request.param)


@pytest.mark.parametrize("slip", SLIPS)
def test_slip_shows_only_the_users_lines_and_the_message(shown, slip):
    assert not OUR_FRAME.search(shown[slip]), shown[slip]
    for text in [slip, *SLIPS[slip]]:
        assert text in shown[slip]


@pytest.mark.parametrize("bug", BUGS)
def test_bug_of_ours_keeps_our_frames(shown, bug):
    assert OUR_FRAME.search(shown[bug]), shown[bug]
    assert "hidden" not in shown[bug]


def test_error_that_passes_several_processes_is_shown_once(shown):
    assert shown["shop(nested).run(5)"].count("KeyError: 'tea'") == 1


def test_libraries_that_worked_for_us_are_hidden_too(shown):
    assert "pathlib" not in shown["lab.read('missing.log')"]


def test_error_in_a_widget_is_as_short_as_in_a_cell(in_ipython):
    assert "Expected an integer" in in_ipython[AS_IN_A_WIDGET]
    assert not OUR_FRAME.search(in_ipython[AS_IN_A_WIDGET])


def test_exception_group_has_only_the_frames_of_the_user(in_ipython):
    assert "return 1 / 0" in in_ipython[IN_A_GROUP]
    assert not re.search(r"foundation_lab[/\\]simulation", in_ipython[IN_A_GROUP])


def test_ipython_shows_all_frames_of_the_last_error_on_request(in_ipython):
    assert "quantities.py" in in_ipython[SHOW_ALL]


def test_failure_of_a_unittest_case_shows_only_the_users_lines(in_pytest):
    assert '{}["tea"]' in in_pytest[UNITTEST]
    assert not OUR_FRAME.search(in_pytest[UNITTEST])


def test_group_passes_on_its_first_member_and_has_all_in_its_chain():
    first, second = KeyError(), ValueError()
    group = ExceptionGroup("both", [first, second])
    assert list(down_to_original(group)) == [group, first]
    assert list(chain_of(group)) == [group, first, second]


def test_warning_in_a_notebook_names_the_cell_and_obeys_the_filters():
    program = """
from ipykernel.compiler import XCachingCompiler
from IPython import InteractiveShell
shell = InteractiveShell.instance(compiler_class=XCachingCompiler)
shell.run_cell("from foundation_lab.errors import warn\\nwarn('first')", store_history=True)
shell.run_cell("import warnings\\nwarnings.filterwarnings('ignore', module='__main__')")
shell.run_cell("warn('second')")
"""
    done = subprocess.run(
        [sys.executable, "-c", program], capture_output=True, text=True, check=True
    )
    assert re.fullmatch(r"Cell In\[\d\]:2: DoubtfulUserWarning: first\n", done.stderr)
