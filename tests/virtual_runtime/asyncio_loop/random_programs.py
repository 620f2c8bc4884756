"""Seeded random programs of asyncio, and a real event loop that does not sleep.

A program is a tree of steps, drawn before it runs. Running it gives a log of what happened, in
which order and at which time, so two event loops can be compared.
"""

# lab: allow-sleep-in-file every sleep is on a virtual clock

import asyncio
import contextvars
import random
import selectors
from contextlib import suppress
from itertools import count

TICK = 0.125
"""All delays are multiples of this time, which floats add exactly."""

DELAYS = (0, 0, 0, TICK, TICK, 2 * TICK, 3 * TICK)
LONGEST_WAIT = 6 * TICK
"""Limit of waits that may never end."""

SHARED = 2
"""Number of locks, queues, events and so on of each kind."""

DEPTH = 3

VARIABLE = contextvars.ContextVar("variable", default="unset")


class RealLoop(asyncio.SelectorEventLoop):
    """asyncio's own loop on a clock that jumps instead of waiting.

    A real clock advances between any two calls, so timers with equal delays keep their order. Here
    each timer is a little later than the one before, and the clock resolution covers that.
    """

    def __init__(self):
        super().__init__(selectors.SelectSelector())
        self._selector.select = self._jump
        self._now, self._timers, self._clock_resolution = 0.0, count(), 1e-3

    def time(self):
        return self._now

    def call_at(self, when, *args, **options):
        return super().call_at(when + next(self._timers) * 1e-9, *args, **options)

    def block(self, seconds):
        self._now += seconds

    def _jump(self, timeout):
        assert timeout is not None, "the program waits forever"
        self._now += round(timeout / TICK) * TICK
        return []


def draw(seed):
    """Return the steps of the main coroutine, and how the loop is run."""
    chance = random.Random(seed)

    def steps(depth):
        kinds = [*SIMPLE, *NESTED, *NESTED] if depth else SIMPLE
        return [step(chance.choice(kinds), depth) for _ in range(chance.randint(1, 5))]

    def step(kind, depth):
        bodies = (steps(depth - 1), steps(depth - 1)) if kind in NESTED else ()
        return kind, chance.choice(DELAYS), chance.randrange(12), *bodies

    return [*steps(DEPTH), *steps(DEPTH)], chance.choice(RUNNERS)


def log_of(seed, loop, block):
    """Run a program on a loop, and return its log; `block` is the blocking sleep."""
    steps, runner = draw(seed)
    program = Program(loop, block)
    if seed % 4 == 3:
        loop.set_task_factory(getattr(asyncio, "eager_task_factory", None))
    contextvars.Context().run(getattr(program, runner), steps)
    log = program.log.copy()
    program.discard()
    return log


class PlannedError(Exception):
    pass


class Program:
    """Runs steps; each kind of step is a method that takes a name, a delay, a number and bodies."""

    def __init__(self, loop, block):
        self.loop, self.block_for, self.began = loop, block, loop.time()
        self.log, self.tasks, self.handles, self.generators = [], [], [], []
        self.names = count()
        self.may_stop = self.has_ended = False
        self.context = contextvars.Context()
        self.futures = [loop.create_future() for _ in range(SHARED)]
        self.events = [asyncio.Event() for _ in range(SHARED)]
        self.locks = [asyncio.Lock(), asyncio.Semaphore(2)]
        self.queues = [asyncio.Queue(1), asyncio.Queue()]
        self.condition = asyncio.Condition()
        loop.set_exception_handler(self.on_error)

    def note(self, *what):
        self.log.append((round((self.loop.time() - self.began) / TICK, 3), VARIABLE.get(), *what))

    def on_error(self, _loop, context):
        if "handle" in context:  # other reports depend on the garbage collector
            self.note("handler", type(context["exception"]).__name__)

    def start(self, steps, create=None, **options):
        name = next(self.names)
        coroutine = self.run(name, steps)
        try:
            task = (create or self.loop.create_task)(coroutine, **options)
        except RuntimeError:
            coroutine.close()
            raise
        task.add_done_callback(lambda _: self.note(name, "done", outcome_of(task)))
        self.tasks.append(task)
        return task

    async def run(self, name, steps):
        for kind, *arguments in steps:
            self.note(name, kind)
            try:
                await getattr(self, kind)(name, *arguments)
            except (TimeoutError, PlannedError, ExceptionGroup) as error:
                self.note(name, kind, type(error).__name__)
                if kind == "fail":
                    raise

    def discard(self):
        """Finish what a closed loop has left, so that the garbage collector reports nothing."""
        self.has_ended = True
        for task in self.tasks:
            task._log_destroy_pending = False
            with suppress(BaseException):
                task.get_coro().close()

    # -- ways to run the loop ----------------------------------------------------------------------

    def with_a_runner(self, steps):
        """Do what `asyncio.run` does, which cancels the remaining tasks in the order of a set."""
        all_tasks = asyncio.tasks.all_tasks
        order = {}

        def in_order(loop):
            order.update((task, number) for number, task in enumerate(self.tasks))
            return sorted(all_tasks(loop), key=lambda task: order.get(task, -1))

        asyncio.tasks.all_tasks = in_order
        try:
            with asyncio.Runner(loop_factory=lambda: self.loop) as runner:
                with suppress(PlannedError, asyncio.CancelledError):
                    runner.run(self.run("main", steps))
                self.note("returned")
        finally:
            asyncio.tasks.all_tasks = all_tasks

    def in_several_runs(self, steps):
        """Run the loop in parts, with pauses in between, and close it without any clean-up."""
        self.may_stop = True
        for part in (steps[::2], steps[1::2]):
            with suppress(PlannedError, asyncio.CancelledError, RuntimeError):
                self.loop.run_until_complete(self.start(part))
            self.note("returned")
            self.block_for(part[0][1])
        self.loop.stop()
        self.loop.run_forever()
        self.note("stopped")
        self.loop.close()

    # -- simple steps ------------------------------------------------------------------------------

    async def sleep(self, _name, delay, _number):
        await asyncio.sleep(delay)

    async def block(self, _name, delay, _number):
        self.block_for(delay)

    async def fail(self, _name, _delay, number):
        if number < 4:
            raise PlannedError

    async def stop(self, _name, delay, number):
        if self.may_stop and number < 4:
            self.loop.call_later(delay, self.loop.stop) if number % 2 else self.loop.stop()

    async def set_variable(self, name, _delay, number):
        VARIABLE.set((name, number))

    async def callback(self, name, delay, number):
        def call(left):
            self.note(name, "callback", left)
            if left:
                self.loop.call_soon(call, left - 1)
            elif number < 2:
                raise (PlannedError, asyncio.CancelledError)[number]

        schedule = (
            lambda: self.loop.call_soon(call, 2),
            lambda: self.loop.call_later(delay, call, 1),
            lambda: self.loop.call_at(self.loop.time() - delay, call, 1),
            lambda: self.loop.call_soon(call, 0, context=self.context),
        )
        self.handles.append(schedule[number % len(schedule)]())

    async def cancel_callback(self, _name, _delay, _number):
        if self.handles:
            self.handles.pop().cancel()

    async def cancel(self, _name, _delay, number):
        if self.tasks:
            self.tasks[number % len(self.tasks)].cancel()

    async def resolve(self, _name, _delay, number):
        future = self.futures[number % SHARED]
        self.futures[number % SHARED] = self.loop.create_future()
        future.set_result(number) if number < 8 else future.cancel()

    async def await_future(self, name, _delay, number):
        future = asyncio.shield(self.futures[number % SHARED])
        self.note(name, await asyncio.wait_for(future, LONGEST_WAIT))

    async def set_event(self, _name, _delay, number):
        self.events[number % SHARED].set()
        self.events[number % SHARED].clear()

    async def await_event(self, _name, _delay, number):
        async with asyncio.timeout(LONGEST_WAIT):
            await self.events[number % SHARED].wait()

    async def put(self, name, _delay, number):
        async with asyncio.timeout(LONGEST_WAIT):
            await self.queues[number % SHARED].put(name)

    async def get(self, name, _delay, number):
        async with asyncio.timeout(LONGEST_WAIT):
            self.note(name, await self.queues[number % SHARED].get())

    async def notify(self, _name, _delay, number):
        async with asyncio.timeout(LONGEST_WAIT), self.condition:
            await self.condition.wait() if number % 2 else self.condition.notify_all()

    async def iterate(self, name, delay, number):
        """Leave a generator unfinished: it is closed when it is dropped, or at the end."""

        async def generate():
            try:
                while True:
                    await asyncio.sleep(delay)
                    yield
            finally:
                if not self.has_ended:
                    self.note(name, "generator closes")
                    await asyncio.sleep(0)

        generator = generate()
        keeps = number % 2 and not self.generators  # asyncio closes several in the order of a set
        if keeps:
            self.generators.append(generator)
        await anext(generator)

    # -- steps with bodies -------------------------------------------------------------------------

    async def spawn(self, _name, _delay, number, first, second):
        shared = None if self.loop.get_task_factory() else self.context  # an eager task enters it
        self.start(first, context=shared if number < 6 else None)
        self.start(second, context=shared if number < 3 else None)

    async def await_task(self, _name, _delay, number, first, _second):
        task = self.start(first)
        await (asyncio.shield(task) if number % 2 else task)

    async def timeout(self, name, delay, number, first, _second):
        if number % 2:
            await asyncio.wait_for(self.start(first), delay)
        else:
            async with asyncio.timeout(delay):
                await self.run(name, first)

    async def gather(self, _name, _delay, number, first, second):
        await asyncio.gather(self.start(first), self.start(second), return_exceptions=number % 2)

    async def wait(self, name, delay, number, first, second):
        when = (asyncio.FIRST_COMPLETED, asyncio.FIRST_EXCEPTION, asyncio.ALL_COMPLETED)[number % 3]
        tasks = [self.start(first), self.start(second)]
        done, _ = await asyncio.wait(tasks, timeout=delay, return_when=when)
        self.note(name, len(done))

    async def group(self, name, _delay, _number, first, second):
        async with asyncio.TaskGroup() as group:  # it cancels several in the order of a set
            self.start(first, group.create_task)
            await self.run(name, second)

    async def hold(self, name, _delay, number, first, _second):
        lock = self.locks[number % SHARED]
        async with asyncio.timeout(LONGEST_WAIT):
            await lock.acquire()
        try:
            await self.run(name, first)
        finally:
            lock.release()

    async def clean_up(self, name, _delay, _number, first, second):
        try:
            await self.run(name, first)
        except asyncio.CancelledError:
            await self.run(name, second)
            raise


def outcome_of(task):
    return "cancelled" if task.cancelled() else type(task.exception()).__name__


SIMPLE = (
    *("sleep", "sleep", "sleep", "block", "fail", "stop", "set_variable", "callback", "callback"),
    *("cancel_callback", "cancel", "resolve", "await_future", "set_event", "await_event"),
    *("put", "get", "notify", "iterate"),
)
NESTED = ("spawn", "await_task", "timeout", "gather", "wait", "group", "hold", "clean_up")
RUNNERS = ("with_a_runner", "in_several_runs")
