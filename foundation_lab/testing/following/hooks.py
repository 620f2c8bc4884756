"""The hooks of pytest that follow the background work of fixtures and tests."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import pytest

from foundation_lab.testing import thread_origins

if TYPE_CHECKING:
    from collections.abc import Generator


@pytest.hookimpl(wrapper=True)
def pytest_fixture_setup(fixturedef: pytest.FixtureDef[Any]) -> Generator[None, object, object]:
    """Note which threads a fixture of a wider scope starts."""
    if fixturedef.scope == "function":
        return (yield)
    with thread_origins.setting_up(fixturedef.argname):
        return (yield)
