"""The hooks of pytest that follow the background work of fixtures and tests."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import pytest

from foundation_lab.testing import thread_origins
from foundation_lab.testing.plugin.name_conflicts import uses_our_fixture

if TYPE_CHECKING:
    from collections.abc import Generator


@pytest.hookimpl(wrapper=True)
def pytest_fixture_setup(fixturedef: pytest.FixtureDef[Any]) -> Generator[None, object, object]:
    """Note which threads a fixture of a wider scope starts."""
    if fixturedef.scope == "function":
        return (yield)
    with thread_origins.setting_up(fixturedef.argname):
        return (yield)


@pytest.hookimpl(wrapper=True, trylast=True)
def pytest_runtest_call(item: pytest.Item) -> Generator[None, None, None]:
    """Collect the exceptions of background work, which may crash before a wait begins."""
    if not uses_our_fixture(item, "sim"):
        return (yield)
    from foundation_lab.testing.following.crashes import collecting  # noqa: PLC0415  (for a fast start)

    with collecting():
        return (yield)
