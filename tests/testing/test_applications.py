"""Unchanged applications in virtual time: models, locks, databases and other clocks."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

from __future__ import annotations

import asyncio
import datetime as dt
import functools
import sqlite3
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from queue import SimpleQueue
from threading import Lock, RLock, Thread
from types import ModuleType
from typing import TYPE_CHECKING, Any

import msgspec
import pydantic
import pytest

from foundation_lab.simulation.engine import Simulation
from foundation_lab.testing import virtual_time
from tests.testing.inner import run_pytest

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

pytest_plugins = ["pytester"]

MODELS = """
from datetime import date, datetime
import msgspec, pydantic

class Order(pydantic.BaseModel):
    created: datetime
    due: date | None = None
    history: list[datetime] = []

class Message(msgspec.Struct):
    at: datetime
    days: list[date] | None = None
"""


@pytest.fixture
def sim() -> Simulation:
    return Simulation(seed=3)


@pytest.fixture
def virtual(sim: Simulation) -> Iterator[Simulation]:
    with virtual_time(sim):
        yield sim


# -- dates ---------------------------------------------------------------------------------------


def test_date_models_defined_in_virtual_time_work_after_it(
    sim: Simulation, monkeypatch: pytest.MonkeyPatch
) -> None:
    shop: Any = ModuleType("shop_of_dates")
    monkeypatch.setitem(sys.modules, shop.__name__, shop)

    def use() -> None:
        order = shop.Order(created="2025-01-01", due="2025-01-02", history=["2025-01-03"])
        assert (order.created.year, order.due.day, order.history[0].day) == (2025, 2, 3)
        text = b'{"at":"2025-01-01T00:00:00Z","days":["2025-01-02"]}'
        message = msgspec.json.decode(text, type=shop.Message)
        assert (message.at.year, message.days[0].day) == (2025, 2)

    sys.modules.pop(shop.__name__)
    with virtual_time(sim):
        sys.modules[shop.__name__] = shop
        exec(MODELS, shop.__dict__)  # as an import does
        use()
        assert pydantic.TypeAdapter(list[dt.datetime]).validate_python(["2025-01-01"])
    use()


def test_lookups_by_date_type_work_in_virtual_time(virtual: Simulation) -> None:
    @functools.singledispatch
    def spell(_value: object) -> str:
        return "something"

    spell.register(dt.date, lambda _value: "a date")
    now = dt.datetime.now(dt.UTC)
    assert spell(now.date()) == spell(now) == "a date"
    assert {type(now): 1}[dt.datetime] == 1
    assert dt.datetime != dt.date


# -- threads -------------------------------------------------------------------------------------


@pytest.mark.parametrize("kind", ["Lock", "RLock"])
def test_locks_imported_by_name_exclude_virtual_threads(virtual: Simulation, kind: str) -> None:
    kinds: dict[str, Any] = {"Lock": Lock, "RLock": RLock}
    lock, told = kinds[kind](), []

    def hold(name: str, before: float, during: float) -> None:
        time.sleep(before)
        with lock:
            time.sleep(during)
            told.append(name)

    threads = [Thread(target=hold, args=each) for each in (("first", 0, 5), ("second", 1, 0))]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert told == ["first", "second"]


def test_queues_imported_by_name_block_virtual_threads(virtual: Simulation) -> None:
    queue: SimpleQueue[int] = SimpleQueue()
    with ThreadPoolExecutor(1) as pool:
        got = pool.submit(queue.get)
        time.sleep(1)
        queue.put(7)
        assert got.result() == 7


def test_a_writer_waits_for_the_transaction_of_another_thread(
    virtual: Simulation, tmp_path: Path
) -> None:
    path = tmp_path / "shop.db"
    reader = sqlite3.connect(path)
    reader.execute("create table t(a)")

    def hold() -> None:
        db = sqlite3.connect(path, isolation_level=None)
        db.execute("begin immediate")
        time.sleep(2)
        db.execute("commit")
        db.close()

    def write(patience: float) -> float:
        time.sleep(0.5)
        with closing(sqlite3.connect(path, patience)) as db, db:
            db.executemany("insert into t values (?)", ([n] for n in range(3)))
        return virtual.now

    with ThreadPoolExecutor(3) as pool:
        held, written, given_up = pool.submit(hold), pool.submit(write, 5), pool.submit(write, 1)
        held.result()
        assert written.result() == pytest.approx(2, abs=0.02)
        with pytest.raises(sqlite3.OperationalError, match="database is locked"):
            given_up.result()
    assert reader.execute("select count(*) from t").fetchone() == (3,)
    reader.close()


def test_a_connection_works_only_in_its_own_thread(virtual: Simulation) -> None:
    async def elsewhere(**options: Any) -> Any:
        with closing(sqlite3.connect(":memory:", **options)) as db:
            return (await asyncio.to_thread(lambda: db.execute("select 1").fetchone()))[0]

    with pytest.raises(sqlite3.ProgrammingError, match="can only be used in that same thread"):
        asyncio.run(elsewhere())
    assert asyncio.run(elsewhere(check_same_thread=False)) == 1


def test_a_loop_in_debug_mode_refuses_calls_of_other_threads(virtual: Simulation) -> None:
    async def main() -> None:
        loop = asyncio.get_running_loop()
        with pytest.raises(RuntimeError, match="Non-thread-safe operation"):
            await asyncio.to_thread(loop.call_soon, print)
        await asyncio.to_thread(lambda: loop.call_soon_threadsafe(print))

    asyncio.run(main(), debug=True)


# -- warnings and errors -------------------------------------------------------------------------


def test_freezegun_causes_a_warning(virtual: Simulation, monkeypatch: pytest.MonkeyPatch) -> None:
    class Freezer:
        def start(self) -> str:
            return "frozen"

    library: Any = ModuleType("freezegun.api")
    library._freeze_time, library.freeze_factories = Freezer, []
    monkeypatch.setitem(sys.modules, "freezegun.api", library)
    from foundation_lab.virtual_runtime.clocks.patched_time import warn_of_other_clocks

    with warn_of_other_clocks(), pytest.warns(UserWarning, match="freezegun conflicts"):
        assert Freezer().start() == "frozen"
    library.freeze_factories.append("1970")
    with pytest.warns(UserWarning, match="freezegun"), warn_of_other_clocks():
        pass


def run(pytester: pytest.Pytester, code: str, *options: str) -> pytest.RunResult:
    pytester.makepyfile(test_it=code)
    return run_pytest(pytester, *options)


def test_a_refused_connection_says_that_connections_are_in_memory(
    pytester: pytest.Pytester,
) -> None:
    code = """
        import asyncio

        def test_it():
            async def main():
                try:
                    await asyncio.open_connection("shop.test", 80)
                except OSError as error:
                    raise ValueError("no shop") from OSError("all attempts failed")

            asyncio.run(main())
    """
    result = run(pytester, code, "--lab-virtual", "--tb=line")
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["*connections in virtual time are made in memory*"])


def test_asserting_a_wait_without_await_fails(pytester: pytest.Pytester) -> None:
    code = """
        import asyncio

        def test_it(virtual_time, wait_for, assert_event):
            async def main():
                assert wait_for(lambda: False, within=1)

            asyncio.run(main())
    """
    result = run(pytester, code)
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["*was never entered, so it checked nothing. Use*await*"])


def test_refuting_a_misspelt_event_name_causes_a_warning(pytester: pytest.Pytester) -> None:
    code = """
        import pytest
        from foundation_lab.testing import VacuousWait

        @pytest.mark.parametrize("name", ["shop.order.slod", "shop.order_sold", "shop.order.solds"])
        def test_slip(sim, refute_event, name):
            with pytest.warns(VacuousWait, match="shop.order.sold"):
                with refute_event(name):
                    sim.telemetry.emit("shop.order.sold")

        @pytest.mark.filterwarnings("error")
        def test_another_event(sim, refute_event):
            with refute_event("shop.order.sent"):
                sim.telemetry.emit("shop.order.sold")
    """
    run(pytester, code).assert_outcomes(passed=4)


def test_refute_event_warns_of_running_real_threads(pytester: pytest.Pytester) -> None:
    code = """
        import threading
        import pytest
        from foundation_lab import telemetry
        from foundation_lab.testing import VacuousWait

        def test_it(sim, refute_event):
            may_pay = threading.Event()
            sim.call_in(1, int)  # the simulation is the subject, so nothing waits in real time

            def pay():
                may_pay.wait(20)
                telemetry.emit("shop.order.paid")

            thread = threading.Thread(target=pay, name="cashier")
            with pytest.warns(VacuousWait, match="'cashier' still runs in real time"):
                with refute_event("shop.order.paid"):
                    thread.start()
            may_pay.set()
            thread.join()

        @pytest.mark.filterwarnings("error")
        def test_in_virtual_time(virtual_time, refute_event):
            with refute_event("shop.order.paid"):
                threading.Thread(target=threading.Event().wait, args=(9,)).start()
    """
    run(pytester, code).assert_outcomes(passed=2)


def test_a_hanging_test_fails_and_names_the_line(
    pytester: pytest.Pytester,
) -> None:
    code = """
        import select, socket

        def test_it(virtual_time):
            ours, theirs = socket.socketpair()
            with ours, theirs:
                select.select([ours], [], [])
    """
    result = run(pytester, code, "--lab-wall-limit=0.3")
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["*select.select(*"])


def test_a_failed_wait_names_tasks_cancelled_by_an_earlier_run(
    pytester: pytest.Pytester,
) -> None:
    code = """
        import asyncio

        def test_it(sim, wait_for):
            async def worker():
                await asyncio.sleep(5)

            async def start():
                asyncio.create_task(worker(), name="worker of the shop")
                await asyncio.sleep(0)

            sim.run_async(start())
            wait_for(lambda: False, within=9)
    """
    result = run(pytester, code)
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["*cancelled *: worker of the shop. *sim.task(*"])


@pytest.mark.parametrize(
    "use",
    [
        lambda db, _: db.close(),
        lambda db, _: db.rollback(),
        lambda db, _: db.__exit__(None, None, None),
        lambda _, rows: rows.fetchall(),
        lambda _, rows: next(rows),
    ],
    ids=["close", "rollback", "with", "fetchall", "next"],
)
def test_using_a_connection_in_another_thread_raises(virtual_time, use):
    db = sqlite3.connect(":memory:")
    rows = db.execute("select 1")

    async def main():
        await asyncio.to_thread(use, db, rows)

    with pytest.raises(sqlite3.ProgrammingError, match="same thread"):
        asyncio.run(main())
    assert rows.fetchall() == [(1,)]
    db.close()
