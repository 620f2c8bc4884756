"""``--lab-search-budget``: all tests run plainly first, and then share the time that is left.

Only then is it known how much time that is, and which tests have something to disturb. These tests
wait for their report until their search is over.
"""

from __future__ import annotations

import gc
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, Final

import pytest

from foundation_lab.testing.pytest_runs.internals import why_no_rounds
from foundation_lab.testing.pytest_runs.plan import is_virtual
from foundation_lab.testing.pytest_runs.repetitions import failure_of_teardown
from foundation_lab.testing.races.pacing import workers
from foundation_lab.testing.races.pacing.pace import pace_of

if TYPE_CHECKING:
    from collections.abc import Generator, Iterator

    from foundation_lab.testing.races.item_search import ItemSearch

BUDGET: Final = "foundation_lab_budget"
"""The name of the plugin."""

FIRST_TURN: Final = 2.0
"""The most seconds of a first turn. Later ones double, so that every test begins early."""

SHORTEST_TURN: Final = 0.1
"""Seconds below which the change to another test, with its fixtures, costs more than its turn."""


class SearchBudget:
    """Shares the budget equally among the searches; what one does not need goes to the others.

    Args:
        config: The configuration of pytest.
        seconds: The budget.
        spent: The seconds since pytest began.
    """

    def __init__(self, config: pytest.Config, seconds: float, spent: float) -> None:
        self._pace = pace_of(config)
        self._pace.set_budget(seconds, workers.seconds_spent(config, spent))
        self._spent: dict[ItemSearch, float] = {}
        self._turn: tuple[ItemSearch, float] | None = None
        self._last_item: pytest.Item | None = None

    def postpone(self, search: ItemSearch) -> None:
        """Let a search wait until all tests have run plainly."""
        self._spent[search] = 0.0
        self._pace.progress.show(self._pace.now(), search.item.nodeid)

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_protocol(self, item: Any, nextitem: Any) -> bool | None:
        """Run a turn, or keep the fixtures of the session alive after the last plain run."""
        if self._turn is not None:
            search, until = self._turn
            search.take_turn(until, nextitem)
            return True
        if nextitem is None and (self._spent or is_virtual(item)) and not why_no_rounds(item):
            self._last_item = item
            _protocol_without_wrappers(item.config)(item=item, nextitem=item.session)
            return True
        return None

    @pytest.hookimpl(wrapper=True, trylast=True)
    def pytest_runtestloop(self, session: pytest.Session) -> Generator[None, object, object]:
        """Search after the plain runs. Whatever ends pytest, report the tests that wait."""
        try:
            result = yield
            with _without_old_garbage():
                self._share_time(session)
        except KeyboardInterrupt:
            workers.ignore_further_interrupts(session.config)
            raise
        finally:
            for search in self._waiting():
                with workers.reporting(search.item):
                    search.report()
        self._tear_down()
        if hasattr(session.config, "workerinput"):  # xdist stops by itself
            return result
        if session.shouldfail:
            raise session.Failed(session.shouldfail)
        if session.shouldstop:
            raise session.Interrupted(session.shouldstop)
        return result

    def _waiting(self) -> list[ItemSearch]:
        return [search for search in self._spent if not search.is_reported]

    def _share_time(self, session: pytest.Session) -> None:
        """Raise the time that each search may have in total, until no further run fits."""
        allowance = 0.0
        while any(map(self._has_time_for, waiting := self._waiting())):
            share = (self._pace.end - self._pace.now()) / len(waiting)
            allowance += max(min(share, max(allowance, FIRST_TURN)), SHORTEST_TURN)
            due = [one for one in waiting if self._spent[one] + one.seconds_per_run <= allowance]
            following = [*(search.item for search in due), session][1:]
            for search, nextitem in zip(due, following, strict=True):
                if session.shouldfail or session.shouldstop:
                    return
                self._give_turn(search, allowance - self._spent[search], nextitem)

    def _has_time_for(self, search: ItemSearch) -> bool:
        return self._pace.now() + search.seconds_per_run < self._pace.end

    def _give_turn(self, search: ItemSearch, seconds: float, nextitem: Any) -> None:
        """Run a turn as a test, so that the filters of warnings and other plugins apply to it."""
        item, began = search.item, self._pace.now()
        self._turn = search, min(began + seconds, self._pace.end)
        try:
            with workers.reporting(item):
                item.ihook.pytest_runtest_protocol(item=item, nextitem=nextitem)
        finally:
            self._turn = None
        self._spent[search] += self._pace.now() - began

    def _tear_down(self) -> None:
        """End the fixtures of the session; as in pytest, their error is one of the last test."""
        item = self._last_item
        if item is None:
            return
        if report := failure_of_teardown(item, None):
            with workers.reporting(item):
                item.ihook.pytest_runtest_logreport(report=report)


def _protocol_without_wrappers(config: pytest.Config) -> Any:
    """Return the hook that runs a test, for a call inside of it: no wrapper expects to nest."""
    hooks = config.hook.pytest_runtest_protocol.get_hookimpls()
    wrappers = [hook.plugin for hook in hooks if hook.wrapper or hook.hookwrapper]
    return config.pluginmanager.subset_hook_caller("pytest_runtest_protocol", wrappers)


@contextmanager
def _without_old_garbage() -> Iterator[None]:
    """Hide the present objects from the garbage collector, which runs after each turn."""
    if gc.get_freeze_count():  # the project does so itself
        yield
        return
    gc.freeze()
    try:
        yield
    finally:
        gc.unfreeze()
