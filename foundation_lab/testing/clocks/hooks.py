"""The hooks of pytest that follow the background work of fixtures and tests."""

from __future__ import annotations

import sys
from contextlib import ExitStack
from functools import partial
from typing import TYPE_CHECKING, Any

import pytest

from foundation_lab.testing.clocks import thread_origins
from foundation_lab.testing.clocks.missed_events import TEST_CALLS

if TYPE_CHECKING:
    from collections.abc import Generator


@pytest.hookimpl(wrapper=True)
def pytest_fixture_setup(
    fixturedef: pytest.FixtureDef[Any], request: pytest.FixtureRequest
) -> Generator[None, object, object]:
    """Note which threads a fixture of a wider scope starts."""
    if fixturedef.scope == "function":
        return (yield)
    name = str(request.fixturename)
    with thread_origins.setting_up(name):
        value = yield
    if thread_origins.threads_of(name):  # finalizers run in reverse order
        request.addfinalizer(partial(_expect_real_answers, name))
    return value


def _expect_real_answers(fixture: str) -> None:
    """Let a fixture wait for its real threads, even if it ends with a test in virtual time."""
    locks = sys.modules.get("foundation_lab.virtual_runtime.threads.locks")
    scheduler = None if locks is None else locks.VirtualLock.scheduler
    if scheduler is not None and any(
        scheduler.end_of(thread) is None for thread in thread_origins.threads_of(fixture)
    ):
        from foundation_lab.virtual_runtime.threads.real_loops import OlderLoop  # noqa: PLC0415

        scheduler.outside = scheduler.outside or OlderLoop()


@pytest.hookimpl(wrapper=True, trylast=True)
def pytest_runtest_call(item: pytest.Item) -> Generator[None, None, None]:
    """Collect the exceptions of background work, which may crash before a wait begins."""
    sim = (getattr(item, "funcargs", None) or {}).get("sim")
    with ExitStack() as until_the_end:
        TEST_CALLS.append(until_the_end)
        until_the_end.callback(TEST_CALLS.pop)
        if hasattr(type(sim), "run_async"):  # a project may have another fixture of this name
            from foundation_lab.testing.clocks.crashes import collecting  # noqa: PLC0415  (for a fast start)

            until_the_end.enter_context(collecting())
        return (yield)
