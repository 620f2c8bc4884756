"""A simulation continues from earlier ones only if the program has kept one of their times."""

import gc
import runpy
import sys
import time
import warnings
import weakref

import pytest

from foundation_lab import Simulation
from foundation_lab.testing import virtual_time
from foundation_lab.virtual_runtime.clocks import kept_times, readers
from tests.testing.inner import run_pytest

pytest_plugins = ["pytester"]

START = """\
import asyncio, datetime as dt, functools, logging, time
from cachetools import TTLCache
from foundation_lab import Simulation
from foundation_lab.testing import virtual_time

SIGNED = "eyJhbGciOiJub25lIn0.eyJleHAiOjF9."

def run(function, sleep=3600, **options):
    async def main():
        await asyncio.sleep(sleep)
        return function()
    return Simulation(**options).run_async(main())

def leads(**options):
    "Whether the date and the uptime of a new simulation are ahead."
    real = time.time(), time.monotonic()
    async def main():
        return time.time(), time.monotonic()
    shown = Simulation(**options).run_async(main())
    return tuple(virtual - reading > 60 for virtual, reading in zip(shown, real))

class Limiter:
    def __init__(self, clock=time.monotonic):
        self.clock, self.next = clock, 0
    def take(self):
        self.next = self.clock() + 0.5
"""
NEITHER, DATE, UPTIME = (False, False), (True, False), (False, True)

TASK = """\
async def log_in():
    await asyncio.sleep(3600)
    return {"exp": time.time() + 900}
sim = Simulation()
"""

PROGRAMS = {
    "discarded reading": ("run(time.time); run(lambda: time.monotonic())", NEITHER),
    "milliseconds since an own epoch": (
        "ids = {}\nrun(lambda: ids.update(last=int(time.time() * 1000) - 1288834974657))",
        DATE,
    ),
    "seconds since a global epoch": (
        "EPOCH, ids = 1.6e9, {}\nrun(lambda: ids.update(last=int(time.time() - EPOCH)))",
        DATE,
    ),
    "large count beside an epoch": (
        "EPOCH, ids = 1.6e9, {}\nrun(lambda: ids.update(n=(time.time() > EPOCH) * 10**6))",
        NEITHER,
    ),
    "returned reading": ("x = run(lambda: time.time())", DATE),
    "returned nanoseconds": ("x = run(lambda: [time.perf_counter_ns()])", UPTIME),
    "returned deadline": ("x = run(lambda: {'exp': int(time.time()) + 900})", DATE),
    "returned milliseconds": ("x = run(lambda: int(time.time() * 1000))", DATE),
    "returned date": ("x = run(lambda: dt.datetime.now())", DATE),
    "returned day": ("x = run(lambda: dt.date.today(), 3 * 86_400)", DATE),
    "day in UTC": ("x = run(lambda: dt.datetime.now(dt.UTC).date(), 3 * 86_400)", DATE),
    "day as a key": ("x = {}; run(lambda: x.update({dt.date.today(): 1}), 3 * 86_400)", DATE),
    "day that is stored again": (
        "x = {}\ndef f(): x['day'] = dt.date.today()\nrun(f, 3 * 86_400); run(f, 1)",
        DATE,
    ),
    "day in the past": ("x = run(lambda: dt.date.today() - dt.timedelta(3))", NEITHER),
    "day from outside": (
        "x = dt.date.today() + dt.timedelta(9); run(lambda: dt.date.today() < x)",
        NEITHER,
    ),
    "returned text of a date": ("x = run(lambda: dt.datetime.now(dt.UTC).isoformat())", DATE),
    "returned signed token": ("x = run(lambda: SIGNED + str(int(time.time())) * 4)", DATE),
    "returned cookie": ("x = run(lambda: f'user=ann;until={time.time() + 9}'.encode())", DATE),
    "returned duration": ("x = run(lambda: time.time() - time.time() + 2.5)", NEITHER),
    "returned count and length": (
        "n = int(time.monotonic()) + 3700\nx = run(lambda: (time.monotonic() > 0, n + 1, n + 0.5))",
        NEITHER,
    ),
    "returned argument": ("t = [time.time() + 9]; x = run(lambda: (time.time() > 0, t))", NEITHER),
    "result of a task": (f"{TASK}x = sim.task(log_in()); sim.run()", DATE),
    "result of a dropped task": (f"{TASK}sim.task(log_in()); sim.run()", NEITHER),
    "attribute": ("x = Limiter(); run(x.take)", UPTIME),
    "dropped attribute": ("x = Limiter(); run(x.take); del x", NEITHER),
    "attribute in garbage": ("x = Limiter(); x.me = x; run(x.take); del x", NEITHER),
    "slot": (
        "class A:\n __slots__='end',\n def f(self): self.end = time.time() + 1\nx = A(); run(x.f)",
        DATE,
    ),
    "class attribute": (
        "class A:\n def f(self): A.last = time.time() + 1\nrun(A().f)",
        DATE,
    ),
    "number of a window": ("w = {}\ndef f(): w[divmod(int(time.time()), 60)[0]] = 1\nrun(f)", DATE),
    "global": ("def f():\n global x\n x = time.time() + 1\nrun(f)", DATE),
    "nonlocal": (
        (
            "def make():\n end = 0\n def f():\n  nonlocal end\n  end = time.monotonic() + 1\n"
            " return f\nx = make(); run(x)"
        ),
        UPTIME,
    ),
    "container in a closure": (
        (
            "def make():\n ends = {}\n def f(): ends[1] = (0, time.time() + 9)\n return f\n"
            "x = make(); run(x)"
        ),
        DATE,
    ),
    "large cache": (
        "x = TTLCache(999, 60); run(lambda: x.update(dict.fromkeys(range(500))))",
        UPTIME,
    ),
    "cache that was only read": (
        "x = TTLCache(9, 9000); x[1] = 1; run(lambda: 1 in x); del x",
        NEITHER,
    ),
    "counter": (
        "x = [0, []]\ndef f():\n x[0] += 1; x[1].append(time.time() * 0.0)\nrun(f)",
        NEITHER,
    ),
    "rebound global token": (
        "x = time.time() + 9000\nrun(lambda: time.time() < x)\nx = time.time() + 9000",
        NEITHER,
    ),
    "log record": ("x = []; run(lambda: x.append(logging.makeLogRecord({})))", NEITHER),
    "kept simulation": (
        "async def f(): await asyncio.sleep(999); time.time()\nx = Simulation(); x.run_async(f())",
        NEITHER,
    ),
    "variable of a block": (
        "with virtual_time(Simulation()):\n time.sleep(999); x = time.time() + 5",
        DATE,
    ),
    "time of an event loop": (
        (
            "async def f(): return asyncio.get_running_loop().time()\n"
            "with virtual_time(Simulation()):\n time.sleep(999); x = asyncio.run(f())"
        ),
        UPTIME,
    ),
    "kept through a run at the present": (
        "x = run(lambda: time.time()); run(lambda: time.time(), 1, clocks='present')",
        DATE,
    ),
}


def run_script(source, tmp_path):
    script = tmp_path / "script.py"
    script.write_text(START + source, encoding="utf-8")
    return runpy.run_path(str(script))


@pytest.mark.parametrize("name", PROGRAMS)
def test_a_clock_continues_if_one_of_its_times_is_kept(name, tmp_path, monkeypatch):
    monkeypatch.setattr("foundation_lab.virtual_runtime.clocks.clock.UPTIME", 0)
    source, expected = PROGRAMS[name]
    assert run_script(f"{source}\nahead = leads()", tmp_path)["ahead"] == expected


def test_the_option_chooses_either_start(tmp_path):
    source = """
kept = run(lambda: (time.time(), time.monotonic()))
present = leads(clocks="present")
del kept
automatic = leads()
continued = leads(clocks="continue")
"""
    names = run_script(source, tmp_path)
    assert names["present"] == names["automatic"] == NEITHER
    assert names["continued"] == (True, True)
    with pytest.raises(ValueError, match=r"clocks='now' .* 'auto' or 'present' or 'continue'"):
        Simulation(clocks="now")


KEPT = "old = Limiter(time.time), Limiter()\nrun(lambda: [one.take() for one in old])\n"
CONFLICTS = {
    "deadline": "x = time.time() + 900\nrun(lambda: time.time() < x)",
    "whole deadline": "x = {'exp': int(time.time()) + 900}\nrun(lambda: time.time() < x['exp'])",
    "uptime": "x = time.monotonic() + 900\nrun(lambda: time.monotonic() < x)",
    "date": "x = dt.datetime.now()\nrun(lambda: dt.datetime.now() - x)",
    "signed token": "x = SIGNED + 'a' * 43\nrun(lambda: (time.time(), x))",
    "after the limiter": "x = time.time() + 900\nrun(lambda: (old[0].take(), x))",
    "argument of a caller": (
        "def call(depth, *rest): return call(depth - 1) if depth else time.time()\n"
        "async def f(*rest): call(9)\nSimulation().run_async(f(time.time() + 900))"
    ),
    "block": "x = time.time() + 900\nwith virtual_time(Simulation()): time.time() < x",
    "same simulation": (
        "async def f(x):\n await asyncio.sleep(999); time.time()\n"
        "s = Simulation(clocks='auto'); s.run_async(f(0)); s.run_async(f(time.time() + 9))"
    ),
}
HEALTHY = {
    "only the limiter": "run(old[0].take); run(old[1].take)",
    "stopwatch": "x = time.time()\nrun(old[0].take)\ntook = time.time() - x",
    "stopwatch around a block": "x = time.time()\nwith virtual_time(Simulation()): time.time()",
    "deadline from a kept time": "x = old[0].next + 60\nrun(lambda: time.time() < x)",
    "distant deadline": "x = time.time() + 10**7\nrun(lambda: time.time() < x)",
    "old date": "x = dt.datetime(2020, 1, 1)\nrun(lambda: dt.datetime.now() - x)",
    "deadline of the run": "run(lambda: (lambda x: time.time() < x)(time.time() + 900))",
    "choice": "x = time.time() + 900\nrun(lambda: time.time() < x, clocks='continue')",
    "start date": (
        "x = time.time() + 900\nrun(lambda: time.time() < x, start=dt.datetime.now(dt.UTC))"
    ),
    "large cache": (
        "x = TTLCache(999, 60); run(lambda: x.update(dict.fromkeys(range(500))))\n"
        "run(lambda: 250 in x)"
    ),
}


@pytest.mark.parametrize("name", [*CONFLICTS, *HEALTHY])
def test_a_program_with_times_of_both_kinds_is_warned(name, tmp_path):
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always", RuntimeWarning)
        run_script(KEPT + (CONFLICTS | HEALTHY)[name], tmp_path)
    texts = [str(warning.message) for warning in caught]
    assert len(texts) == (name in CONFLICTS), texts
    assert all("script.py:" in text and "clocks='present'" in text for text in texts)


@pytest.mark.parametrize("reading", ["time.time()", "dt.datetime.now().timestamp()"])
def test_results_with_timestamps_do_not_expire_a_new_deadline(reading, tmp_path):
    source = f"""
results = []
for _ in range(3):
    end = time.time() + 900
    results += [run(lambda: (end - {reading}, time.time(), end - time.time()), sleep=600)]
"""
    for left, _finished, left_again in run_script(source, tmp_path)["results"]:
        assert 290 < left < 310
        assert left_again == pytest.approx(left, abs=1e-3)


def test_a_reader_keeps_no_object_alive():
    class Session:
        def touch(self):
            time.time()

    with virtual_time(Simulation()):
        session = Session()
        session.touch()
        reference = weakref.ref(session)
        del session
        assert reference() is None or sys.gettrace() is not None


def test_examining_runs_no_code_of_the_program():
    class Lazy:
        def __getattribute__(self, name):
            raise AssertionError(name)

    def read(_proxy):
        return time.time()

    with virtual_time(Simulation()):
        assert read(Lazy()) > 0


def test_models_that_read_no_clock_examine_and_collect_nothing(monkeypatch, tmp_path):
    names = run_script("x = run(lambda: time.time())", tmp_path)
    monkeypatch.setitem(globals(), "KEPT", names["x"])
    names["run"](int)
    monkeypatch.setattr(gc, "collect", pytest.fail)
    monkeypatch.setattr(readers, "times_in", pytest.fail)
    for _ in range(3):
        names["run"](int)


def test_an_ended_simulation_is_recognised_as_garbage_without_a_collection(monkeypatch, tmp_path):
    source = """
async def poll(limiter):
    while True:
        limiter.take()
        await asyncio.sleep(100)

def simulate():
    sim = Simulation()
    sim.task(poll(Limiter(time.time)))
    sim.run(until=1000)
    return sim
"""
    names = run_script(source, tmp_path)
    names["simulate"]()
    with monkeypatch.context() as patch:
        patch.setattr(gc, "collect", pytest.fail)
        assert not names["leads"]()[0]
    alive = names["simulate"]()
    assert names["leads"]()[0]
    alive.event_loop().close()


def test_daily_quota_refuses_no_call_in_consecutive_simulations(tmp_path):
    source = """
class Quota:
    day, used = dt.date.min, 0
    def allow(self):
        if dt.date.today() > self.day:
            self.day, self.used = dt.date.today(), 0
        self.used += 1
        return self.used <= 2

quota = Quota()
allowed = [run(quota.allow, 86_400) for _ in range(14)]
"""
    assert run_script(source, tmp_path)["allowed"] == [True] * 14


CYCLE = "x = Limiter(time.time); x.me = x\n"
WITH_GARBAGE = {
    "after many runs": (CYCLE + "for _ in range(9): run(x.take)", "not leads()[0]"),
    "after a run without readings": (CYCLE + "run(x.take); run(int)", "not leads()[0]"),
    "beside a result": (
        CYCLE + "for _ in range(9): y = run(lambda: (x.take(), time.time()))",
        "run(lambda end=time.time() + 900: time.time() < end, 1)",
    ),
    "with many readings": (
        "x = y = run(lambda: time.time())\ndef litter(): z = [time.time()]; z.append(z)",
        "run(lambda: [litter() for _ in range(2500)]) and leads()[0]",
    ),
}


@pytest.mark.usefixtures("no_garbage_collection")
@pytest.mark.parametrize("collection", ["", "import gc; gc.collect()"])
@pytest.mark.parametrize("name", WITH_GARBAGE)
def test_start_does_not_depend_on_garbage_collection(name, collection, tmp_path):
    setup, check = WITH_GARBAGE[name]
    assert run_script(f"{setup}\ndel x\n{collection}\nholds = {check}", tmp_path)["holds"]


def test_global_limiter_does_not_cost_a_collection_per_run(monkeypatch, tmp_path):
    names = run_script("x = Limiter(); run(x.take); run(x.take)", tmp_path)
    monkeypatch.setitem(globals(), "LIMITER", names["x"])
    names["run"](int)
    monkeypatch.setattr(gc, "collect", pytest.fail)
    for _ in range(20):
        names["run"](names["x"].take)
    assert names["leads"]() == UPTIME


def test_many_readings_take_little_memory():
    with virtual_time(Simulation()):
        kept = [time.time() for _ in range(5000)]
    assert len(kept_times.DATES._times) <= 3 * kept_times.MOST_TIMES < len(kept)


SUITE = """
    import asyncio, time
    import pytest

    @pytest.fixture(scope="module")
    def token():
        return {"expires": time.time() + 900}

    LAST = []

    async def visit(token, sleep):
        await asyncio.sleep(sleep)
        return time.time() < token["expires"]

    def test_a_day(sim, token):
        assert not sim.run_async(visit(token, 86_400))

    @pytest.mark.seeds(3)
    def test_token_in_a_run(sim, token):
        assert sim.run_async(visit(token, 600))

    @pytest.mark.seeds(3)
    def test_token_in_virtual_time(virtual_time, token):
        assert asyncio.run(visit(token, 600))

    @pytest.mark.parametrize("number", range(2))
    def test_limiter(virtual_time, number):
        assert not LAST or LAST[-1] <= time.monotonic() + 1
        time.sleep(5000)
        LAST.append(time.monotonic() + 1)

    def test_token_beside_the_limiter(sim, token):
        assert sim.run_async(visit(token, 600))
"""


@pytest.mark.parametrize(
    ("options", "failed"),
    [((), 0), (("--lab-clocks=present",), 1), (("--lab-clocks=continue",), 3)],
)
def test_tests_are_independent_unless_they_share_a_time(pytester, options, failed):
    pytester.makepyfile(SUITE)
    run_pytest(pytester, *options).assert_outcomes(passed=6 - failed, failed=failed)
