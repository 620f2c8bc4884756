"""Fails a test whose check certainly could not have failed, unless the test expects that.

The doubts are collected, not raised: an exception could be caught by the application, lost in a
thread or a finalizer, or cut a recording short.

A doubt is a warning, which passes the filters and then goes to `warnings.showwarning`. Any code can
change either, so we have to tell a test that expects a doubt from an application that hides it:

=================================  ========================  =================================
The change                         In a fixture or project   In the test, or by its marker
=================================  ========================  =================================
A filter that names the doubt      exempts it                exempts it
A recorder, such as `recwarn`      exempts it                exempts it
A blanket ``ignore`` filter        has no effect             exempts it
Another `showwarning`              has no effect             exempts it
`logging.captureWarnings`          has no effect             has no effect
=================================  ========================  =================================

The last two do exempt a doubt that the test can read: with `caplog` or ``assertLogs``, or in a list
or a mock that the fixture returns. A fixture's changes also apply while it is being set up, so it
can expect a doubt of its own.

These hooks are active in every project that has the package installed, so they only read the state
of `warnings`. `strict` extends them to all doubts, and has to change it.
"""

from __future__ import annotations

import logging
import warnings
from contextlib import ExitStack
from operator import not_
from typing import TYPE_CHECKING, Any, Final, TypeAlias

import pytest

from foundation_lab.errors import TEST_WATCHERS, DoubtfulResult
from foundation_lab.testing.pytest_runs.repetitions import BENCH

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Iterable
    from types import FrameType

Filter: TypeAlias = tuple[str, Any, Any, Any, int]
"""An entry of `warnings.filters`: the action, message, class or classes, module and line."""

_TO_THE_LOG: Final = vars(logging)["_showwarning"]
"""What `logging.captureWarnings` installs as `warnings.showwarning`."""


class Doubted(pytest.fail.Exception):  # type: ignore[misc, name-defined]
    """The failure of a test that passed with a warning, which needs no other explanation."""


class Doubts:
    """The hooks that collect the doubts of each test, and fail the phase that ends after them."""

    rule = "A check that cannot fail proves nothing, so it fails its test."
    """The sentence that tells the user why a warning has become a failure."""

    def __init__(self) -> None:
        self._doubts: list[str] = []
        self._recorded: set[str] = set()  # certain doubts that went to a recorder of the test
        self._has_failed = False
        self._watching = ExitStack()
        self._test: pytest.Item | None = None  # while it is watched
        self._blanket_filters: list[Filter] = []
        self._diversions: list[object] = []  # replacements of `showwarning` that exempt nothing
        self._usual_destination: tuple[object, ...] = ()

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_setup(self, item: pytest.Item) -> Generator[None, None, None]:
        """Start watching, once pytest has applied the test's filters."""
        self._doubts, self._recorded, self._has_failed = [], set(), False
        bench = item.stash.get(BENCH, None)
        # A search disturbs its runs on purpose, and has already judged the undisturbed one.
        if bench is None or bench.run is None:
            self._test, self._blanket_filters = item, []
            self._diversions = [_TO_THE_LOG]
            self._watch()
            self._usual_destination = _destination()
        return (yield)

    @pytest.hookimpl(wrapper=True)
    def pytest_fixture_setup(self) -> Generator[None, object, object]:
        """Keep what a fixture has done to the warnings from hiding later doubts."""
        filters, show = list(warnings.filters), warnings.showwarning
        value = yield
        if self._test is None:
            return value
        if filters != warnings.filters:
            added = [new for new in warnings.filters if not is_among(new, filters)]
            self._see_filters(added, matches_all=lambda pattern: not pattern or pattern.match(""))
        # `recwarn` brings the original function back, and other recorders return their record.
        is_replaced = warnings.showwarning not in (show, vars(warnings)["_showwarning_orig"])
        if is_replaced and not (isinstance(value, list) or value is warnings.showwarning):
            self._diversions.append(warnings.showwarning)
        return value

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_makereport(
        self, call: pytest.CallInfo[Any]
    ) -> Generator[None, pytest.TestReport, pytest.TestReport]:
        """Turn the doubts into the phase's exception, before other plugins look at it."""
        if self._recorded:
            self._collect_passed_on()
        if call.when == "teardown":
            self.pytest_unconfigure()
        if call.when != "setup" and call.excinfo is None and self._doubts and not self._has_failed:
            call.excinfo = pytest.CallInfo.from_call(self._fail, call.when).excinfo
        report = yield
        self._has_failed |= not report.passed
        return report

    def pytest_unconfigure(self) -> None:
        """Stop watching, also if Ctrl-C has ended a test before its teardown."""
        self._test = None
        self._watching.close()

    def _watch(self) -> None:
        self._see_filters(warnings.filters)
        TEST_WATCHERS.append(self._collect_certain)
        self._watching.callback(TEST_WATCHERS.remove, self._collect_certain)

    def _collect_certain(self, message: str, category: type[Warning], frame: FrameType) -> None:
        own_filters = (e for e in warnings.filters if not is_among(e, self._blanket_filters))
        if any(_ignores(each, message, category, frame) for each in own_filters):
            return
        if _destination() == self._usual_destination or self._is_diverted():
            self._note(message, category, f"{frame.f_code.co_filename}:{frame.f_lineno}")
        else:
            self._recorded.add(message)

    def _collect_passed_on(self) -> None:
        """Collect the doubts that `pytest.warns` has issued again, because it expected others."""
        _, shown, _ = self._usual_destination
        for each in getattr(shown, "__self__", ()):  # pytest's list of the test's warnings
            if str(each.message) in self._recorded:
                self._note(each.message, each.category, f"{each.filename}:{each.lineno}")

    def _note(self, message: object, category: type[Warning], place: str) -> None:
        self._doubts.append(f"{message}\n  ({category.__name__} at {place})")

    def _is_diverted(self) -> bool:
        """Return whether warnings now go to a place that the test does not read."""
        is_read = warnings.showwarning is _TO_THE_LOG and self._reads_the_log()
        return warnings.showwarning in self._diversions and not is_read

    def _reads_the_log(self) -> bool:
        """Return whether the test collects the warnings that go to `logging`."""
        handlers = [*logging.getLogger("py.warnings").handlers, *logging.root.handlers]
        asserts_logs = any(type(each).__module__.startswith("unittest.") for each in handlers)
        return asserts_logs or "caplog" in getattr(self._test, "fixturenames", ())

    def _see_filters(
        self, added: Iterable[Any], matches_all: Callable[[Any], object] = not_
    ) -> None:
        """Note the blanket filters among those that the project or a fixture has added.

        Args:
            added: The new filters.
            matches_all: Returns whether a pattern for the message or the module names nothing.
        """
        self._blanket_filters += (each for each in added if self._is_blanket(each, matches_all))

    def _is_blanket(self, entry: Filter, matches_all: Callable[[Any], object]) -> bool:
        """Return whether a filter would ignore doubts, although neither it nor the test says so."""
        action, message, category, module, _ = entry
        classes = category if isinstance(category, tuple) else (category,)
        if action != "ignore" or any(issubclass(each, DoubtfulResult) for each in classes):
            return False
        markers = self._test.iter_markers("filterwarnings") if self._test else ()
        marked = {text for marker in markers for text in marker.args}
        if marked & {"ignore", *(f"ignore::{each.__name__}" for each in classes)}:
            return False
        return bool(matches_all(message) and matches_all(module))

    def _fail(self) -> None:
        remedy = (
            f"{self.rule} If the warning is expected, use pytest.warns, or add "
            '@pytest.mark.filterwarnings("ignore:START OF THE MESSAGE").'
        )
        raise Doubted("\n".join([*dict.fromkeys(self._doubts), remedy]), pytrace=False)


def is_among(entry: object, filters: Iterable[object]) -> bool:
    """Return whether this very entry is in a list: a test's own filter may equal a fixture's."""
    return any(entry is other for other in filters)


def _ignores(entry: Filter, message: str, category: type[Warning], frame: FrameType) -> bool:
    """Return whether a filter would hide a warning, by the rules of `warnings`."""
    action, text, kind, module, line = entry
    if action != "ignore" or not issubclass(category, kind) or line not in {0, frame.f_lineno}:
        return False
    is_of_module = module is None or module.match(frame.f_globals.get("__name__", ""))
    return bool(is_of_module and (text is None or text.match(message)))


def _destination() -> tuple[object, ...]:
    """Return what decides where a warning goes; any recorder replaces one of these."""
    state = vars(warnings)
    # Since Python 3.14, a recorder may keep its list in a context variable instead.
    context = state["_get_context"]() if "_get_context" in state else None
    return warnings.showwarning, state["_showwarnmsg_impl"], id(getattr(context, "log", None))
