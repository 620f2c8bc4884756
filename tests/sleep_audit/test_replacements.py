"""Replacements run in place of their sleeps."""

import ast
import asyncio
import inspect
import time
from textwrap import dedent, indent

import pytest

from foundation_lab.sleep_audit import Purpose
from tests.sleep_audit.purposes import SAYS
from tests.sleep_audit.suites import only

TESTS = {
    "a thread": """
        def test_it():
            results = []
            threading.Timer(1, results.append, [7]).start()
            time.sleep(3)  # the thread finishes
            assert results == [7]
            return time.monotonic()
        """,
    "a task": """
        async def test_it():
            task = asyncio.create_task(asyncio.wait_for(asyncio.Event().wait(), 1))
            await asyncio.sleep(3)
            assert task.done()
            assert task.exception()
            return time.monotonic()
        """,
}


def replaced(code):
    """Return the test in source code, with its sleep replaced."""
    source = "import asyncio, queue, threading, time\n" + dedent(code)
    found = only(source)
    lines = source.splitlines()
    line = lines[found.line - 1]
    lines[found.line - 1] = indent(found.replacement.code, line[: -len(line.lstrip())])
    names = {}
    exec("\n".join(lines), names)
    return names["test_it"]


def run(test):
    return asyncio.run(test()) if inspect.iscoroutinefunction(test) else test()


@pytest.mark.parametrize("code", TESTS.values(), ids=TESTS)
def test_wait_for_background_work_ends_when_the_assertion_holds(virtual_time, code):
    start = time.monotonic()
    assert run(replaced(code)) - start == pytest.approx(1, abs=0.02)


def test_assertion_that_consumes_a_message_is_not_polled(virtual_time):
    test = replaced("""
        def test_it():
            inbox = queue.Queue()
            threading.Timer(1, inbox.put, ["message"]).start()
            time.sleep(3)
            assert inbox.get_nowait() == "message"
            return inbox.empty()
        """)
    assert test()


def test_concurrent_work_stays_concurrent(virtual_time):
    test = replaced("""
        async def test_it():
            async def job():
                await asyncio.sleep(1)

            start = time.monotonic()
            await asyncio.gather(job(), job())
            return time.monotonic() - start
        """)
    assert run(test) == pytest.approx(1)


def test_sleep_in_a_test_with_a_simulation_advances_it(sim):
    replaced("def test_it(sim):\n    time.sleep(1.5)")(sim)
    assert sim.now == 1.5


@pytest.mark.parametrize("purpose", Purpose)
def test_replacement_uses_only_names_that_the_test_has(purpose):
    source = "import asyncio, time\n" + dedent(SAYS[purpose])

    def names(code):
        return {each.id for each in ast.walk(ast.parse(code)) if isinstance(each, ast.Name)}

    assert names(only(source).replacement.code) <= names(source) | {"_", "range"}


def after_a_start(check):
    """Return the replacement of a sleep between the start of a thread and a check."""
    source = f"import time\ndef test_it(self):\n thread.start()\n time.sleep(1)\n {check}"
    return only(source).replacement.code


@pytest.mark.parametrize(
    "check",
    [
        "assert not errors",
        "assert errors == []",
        "assert len(calls) <= 1",
        "assert thread.is_alive()",
        "assert not task.done()",
        "assert process.poll() is None",
        "self.assertTrue(thread.is_alive())",
        "self.assertEqual(0, self.errors)",
        "self.assertEqual(self.count, second=2)",
    ],
)
def test_sleep_stays_if_a_loop_would_not_wait_for_the_assertion(check):
    assert after_a_start(check).startswith("time.sleep(1)")


@pytest.mark.parametrize("condition", ["not thread.is_alive()", "process.poll() == 0"])
def test_end_of_a_thread_or_process_is_polled(condition):
    assert f"if {condition}:" in after_a_start(f"assert {condition}")


def test_loop_waits_for_all_assertions_that_follow():
    assert "if (a or b) and c == 2:" in after_a_start("assert a or b\n assert c == 2")


def test_sleep_in_the_head_of_a_block_stays_awaited():
    found = only("import asyncio\nasync def test_it():\n if await asyncio.sleep(1, 2): pass")
    assert found.replacement.code.startswith("await asyncio.sleep(1, 2)")


def test_sleep_of_no_time_runs_in_a_test_with_a_simulation(sim):
    replaced("def test_it(sim):\n    time.sleep(0)")(sim)
    assert sim.now == 0


IN_REAL_TIME = {
    "the target of a process": """
        def work():
            time.sleep(1)
        def test_it():
            mp.Process(target=work).start()
        """,
    "a job of a fixture's pool": """
        def work():
            time.sleep(1)
        @pytest.fixture
        def pool():
            return mp.get_context("spawn").Pool(1)
        def test_it(pool):
            pool.apply(work)
        """,
    "a subclass": "class Worker(mp.Process):\n def run(self):\n  time.sleep(1)",
    "a decorator": "@concurrent.process(timeout=1)\ndef work():\n time.sleep(1)",
    "beside a child": "def test_it(sim):\n subprocess.Popen(['server'])\n time.sleep(1)",
    "trio": "async def test_it():\n await trio.sleep(1)",
    "a marker": "@pytest.mark.real_time\ndef test_it():\n time.sleep(1)",
}
IMPORTS = "import multiprocessing as mp, subprocess, threading, time, pytest, trio\n"


@pytest.mark.parametrize("code", IN_REAL_TIME.values(), ids=IN_REAL_TIME)
def test_virtual_time_is_not_advised_where_it_cannot_work(code):
    found = only(IMPORTS + dedent(code)).replacement
    assert found.advice.startswith("Virtual time does not shorten it, because")
    assert "needs real time" in found.code


@pytest.mark.parametrize(
    "code",
    [
        "def test_it():\n time.sleep(1)",
        "def test_it():\n thread.start()\n time.sleep(1)\n assert done",
        "def work():\n time.sleep(1)\ndef test_it():\n threading.Thread(target=work).start()",
        "def test_it():\n time.sleep(1)\ndef test_other():\n mp.Process().start()",
    ],
)
def test_option_for_the_whole_suite_is_advised_first(code):
    assert only(IMPORTS + code).replacement.advice.startswith(
        "Keep it, and run pytest --lab-virtual"
    )


def test_threads_beside_a_simulation_need_the_fixture():
    found = only(IMPORTS + "def test_it(sim):\n threading.Timer(1, int).start()\n time.sleep(2)")
    assert found.replacement.code.endswith("takes no time with the fixture virtual_time")
