"""``--lab-strict``, which fails a test for the warnings that put its result in doubt.

The warnings are collected, not raised: an exception could be caught by the application, lost in a
thread or a finalizer, or cut a recording short.

A warning passes the filters, and then goes to `warnings.showwarning`. Any code can change either,
so strict mode has to tell a test that expects a doubt from an application that hides it:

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
"""

from __future__ import annotations

import logging
import warnings
from contextlib import ExitStack
from functools import partial
from operator import not_
from typing import TYPE_CHECKING, Any, Final, TypeAlias

import pytest

from foundation_lab.errors import DoubtfulResult, is_notice
from foundation_lab.testing.plugin.repetitions import BENCH

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Iterable

Filter: TypeAlias = tuple[str, Any, type[Warning], Any, int]
"""An entry of `warnings.filters`: the action, message, category, module and line."""

_TO_THE_LOG: Final = vars(logging)["_showwarning"]
"""What `logging.captureWarnings` installs as `warnings.showwarning`."""


class Doubted(pytest.fail.Exception):  # type: ignore[misc, name-defined]
    """The failure of a test that passed with a warning, which needs no other explanation."""


class Strict:
    """The hooks that watch the warnings of each test, and fail the phase that ends after them.

    Args:
        is_audit: Whether even the warnings that are only notices fail a test.
    """

    def __init__(self, *, is_audit: bool) -> None:
        self._is_audit = is_audit
        self._doubts: list[str] = []
        self._has_failed = False
        self._watching = ExitStack()
        self._test: pytest.Item | None = None  # while it is watched
        self._blanket_filters: list[Filter] = []
        self._diversions: list[object] = []  # replacements of `showwarning` that exempt nothing

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_setup(self, item: pytest.Item) -> Generator[None, None, None]:
        """Start watching, once pytest has applied the test's filters."""
        self._doubts, self._has_failed = [], False
        bench = item.stash.get(BENCH, None)
        # A search disturbs its runs on purpose, and has already judged the undisturbed one.
        if bench is None or bench.run is None:
            self._test, self._blanket_filters = item, []
            self._diversions = [_TO_THE_LOG]
            self._overrule(warnings.filters)
            self._wrap("showwarning", self._collect)
            # Python calls this just before `showwarning`, and applications leave it alone.
            self._wrap("_showwarnmsg", self._collect_if_diverted)
        return (yield)

    @pytest.hookimpl(wrapper=True)
    def pytest_fixture_setup(self) -> Generator[None, object, object]:
        """Keep what a fixture has done to the warnings from hiding later doubts."""
        filters, show = list(warnings.filters), warnings.showwarning
        value = yield
        if self._test is None:
            return value
        if filters != warnings.filters:
            added = [new for new in warnings.filters if not _is_among(new, filters)]
            self._overrule(added, matches_all=lambda pattern: not pattern or pattern.match(""))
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

    def _wrap(self, name: str, wrapper: Callable[..., None]) -> None:
        original = getattr(warnings, name)
        setattr(warnings, name, partial(wrapper, original))
        self._watching.callback(setattr, warnings, name, original)

    def _collect(
        self,
        show: Callable[..., None],
        message: object,
        category: type[Warning],
        filename: str,
        lineno: int,
        *more: Any,
        **named: Any,
    ) -> None:
        self._note(message, category, f"{filename}:{lineno}")
        show(message, category, filename, lineno, *more, **named)

    def _collect_if_diverted(
        self, show: Callable[..., None], warning: warnings.WarningMessage
    ) -> None:
        is_read = warnings.showwarning is _TO_THE_LOG and self._reads_the_log()
        if warnings.showwarning in self._diversions and not is_read:
            self._note(warning.message, warning.category, f"{warning.filename}:{warning.lineno}")
        show(warning)

    def _reads_the_log(self) -> bool:
        """Return whether the test collects the warnings that go to `logging`."""
        handlers = [*logging.getLogger("py.warnings").handlers, *logging.root.handlers]
        asserts_logs = any(type(each).__module__.startswith("unittest.") for each in handlers)
        return asserts_logs or "caplog" in getattr(self._test, "fixturenames", ())

    def _note(self, message: object, category: type[Warning], place: str) -> None:
        if issubclass(category, DoubtfulResult) and (self._is_audit or not is_notice(message)):
            self._doubts.append(f"{message}\n  ({category.__name__} at {place})")

    def _overrule(self, added: Iterable[Any], matches_all: Callable[[Any], object] = not_) -> None:
        """Let doubts through the blanket filters among some, but not through other ``ignore``s.

        With ``ignore::UserWarning`` in front, and ``ignore:Objectives`` behind it, the filters
        become ``ignore:Objectives``, ``always::DoubtfulResult``, ``ignore::UserWarning``.

        Args:
            added: The new filters.
            matches_all: Returns whether a pattern for the message or the module names nothing.
        """
        self._blanket_filters += (each for each in added if self._is_blanket(each, matches_all))
        filters: Any = warnings.filters
        is_blanket = [_is_among(each, self._blanket_filters) for each in filters]
        first = [*is_blanket, True].index(True)
        shadowed = filters[first:]
        filters[first:] = [
            each
            for each in shadowed
            if each[0] == "ignore" and not _is_among(each, self._blanket_filters)
        ]
        warnings.simplefilter("always", DoubtfulResult, append=True)
        filters += [each for each in shadowed if each not in filters]

    def _is_blanket(self, entry: Filter, matches_all: Callable[[Any], object]) -> bool:
        """Return whether a filter would ignore doubts, although neither it nor the test says so."""
        action, message, category, module, _ = entry
        markers = self._test.iter_markers("filterwarnings") if self._test else ()
        marked = {text for marker in markers for text in marker.args}
        is_marked = bool(marked & {"ignore", f"ignore::{category.__name__}"})
        if action != "ignore" or is_marked or issubclass(category, DoubtfulResult):
            return False
        return bool(matches_all(message) and matches_all(module))

    def _fail(self) -> None:
        remedy = (
            f"{'--lab-audit' if self._is_audit else '--lab-strict'} fails a test for such "
            "warnings. If one is expected, use pytest.warns, or add "
            '@pytest.mark.filterwarnings("ignore:START OF THE MESSAGE").'
        )
        raise Doubted("\n".join([*dict.fromkeys(self._doubts), remedy]), pytrace=False)


def _is_among(entry: object, filters: Iterable[object]) -> bool:
    """Return whether this very entry is in a list: a test's own filter may equal a fixture's."""
    return any(entry is other for other in filters)
