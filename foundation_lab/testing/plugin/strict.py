"""``--lab-strict``, which fails a test for the warnings that put its result in doubt.

The warnings are collected, not raised: an exception could be caught by the application, lost in a
thread or a finalizer, or cut a recording short. A warning that `pytest.warns` or an ``ignore``
filter intercepts is never shown, so it is exempt.
"""

from __future__ import annotations

import warnings
from typing import TYPE_CHECKING, Any

import pytest

from foundation_lab.errors import DoubtfulResult, _Notice
from foundation_lab.testing.plugin.repetitions import BENCH

if TYPE_CHECKING:
    from collections.abc import Generator


class Doubted(pytest.fail.Exception):  # type: ignore[misc, name-defined]
    """The failure of a test that passed with a warning, which needs no other explanation."""


class Strict:
    """The hooks that watch the warnings of each test, and fail the phase that ends after them."""

    def __init__(self) -> None:
        self._doubts: list[str] = []
        self._show: Any = None
        self._has_failed = False

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_setup(self, item: pytest.Item) -> Generator[None, None, None]:
        """Start watching, once pytest has applied the test's filters."""
        self._doubts, self._has_failed = [], False
        bench = item.stash.get(BENCH, None)
        # A search disturbs its runs on purpose, and has already judged the undisturbed one.
        if bench is None or bench.run is None:
            _let_doubts_through(item)
            self._show, warnings.showwarning = warnings.showwarning, self._collect
        return (yield)

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_makereport(
        self, call: pytest.CallInfo[Any]
    ) -> Generator[None, pytest.TestReport, pytest.TestReport]:
        """Turn the doubts into the phase's exception, before other plugins look at it."""
        if call.when == "teardown" and self._show is not None:
            warnings.showwarning, self._show = self._show, None
        if call.when != "setup" and call.excinfo is None and self._doubts and not self._has_failed:
            call.excinfo = pytest.CallInfo.from_call(self._fail, call.when).excinfo
        report = yield
        self._has_failed |= not report.passed
        return report

    def _collect(
        self,
        message: object,
        category: type[Warning],
        filename: str,
        lineno: int,
        *more: Any,
        **named: Any,
    ) -> None:
        is_notice = any(isinstance(text, _Notice) for text in getattr(message, "args", ()))
        if issubclass(category, DoubtfulResult) and not is_notice:
            self._doubts.append(f"{message}\n  ({category.__name__} at {filename}:{lineno})")
        if self._show is not None:
            self._show(message, category, filename, lineno, *more, **named)

    def _fail(self) -> None:
        remedy = (
            "--lab-strict fails a test for such warnings. If one is expected, use pytest.warns, or "
            'add @pytest.mark.filterwarnings("ignore:START OF THE MESSAGE").'
        )
        raise Doubted("\n".join([*dict.fromkeys(self._doubts), remedy]), pytrace=False)


def _let_doubts_through(item: pytest.Item) -> None:
    """Show every doubt, unless the test ignores it or a filter names it.

    A project-wide ``ignore::UserWarning`` would otherwise turn strict mode off unnoticed.
    """
    marked = {text for marker in item.iter_markers("filterwarnings") for text in marker.args}

    def is_blanket(action: str, message: Any, category: type[Warning], module: Any, _: int) -> bool:
        is_marked = bool(marked & {"ignore", f"ignore::{category.__name__}"})
        is_specific = message or module or issubclass(category, DoubtfulResult)
        return action == "ignore" and not (is_marked or is_specific)

    filters: Any = warnings.filters
    first = next((at for at, each in enumerate(filters) if is_blanket(*each)), len(filters))
    shadowed = filters[first:]
    filters[first:] = [each for each in shadowed if each[0] == "ignore" and not is_blanket(*each)]
    warnings.simplefilter("always", DoubtfulResult, append=True)
    filters += shadowed
