"""Whose name it is: a project may have a fixture, a marker or a setting with a name of ours."""

from __future__ import annotations

import sys
from inspect import getattr_static
from types import ModuleType
from typing import TYPE_CHECKING, Any, Final

import pytest

from foundation_lab._shell_hints.shell import quoted
from foundation_lab.testing.pytest_runs.internals import (
    declaration_of,
    fixture_info,
    read_fixtures_first,
)

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator

PLUGIN: Final = "foundation_lab.testing.plugin"

MARKERS: Final = {
    "lab": (
        "lab(seed, seeds, schedule, jitter, leaks, failures, search, without): configure a "
        "simulation test. 'seed' is the first seed (default: --lab-seed, or 0) and 'seeds' the "
        "number of seeds. 'schedule' orders simultaneous events (fifo, shuffle, pct). 'jitter' "
        "varies delays (0.05 means 5%). 'leaks' selects the leaks that fail the test (allow, lost, "
        "forbid). 'failures' lists exception types that count as simulated failures. 'search' is "
        "the number of runs in a race search (0 disables it, even with --lab-search), and "
        "'without' lists the disturbances to skip."
    ),
    "seeds": "seeds(n): run the test with n seeds; shorthand for lab(seeds=n)",
    "real_time": "real_time: run the test in real time, even with --lab-virtual",
}
"""The declaration of each marker."""

SETTINGS: Final = {
    "lab_strict": ("default value for --lab-strict", False),
    "lab_audit": ("default value for --lab-audit", False),
    "lab_wall_limit": ("default value for --lab-wall-limit", ""),
    "lab_search_budget": ("default value for --lab-search-budget", ""),
    "lab_leaks": (
        (
            "which leaks fail a test that uses the 'sim' fixture: lost (resources that can no "
            "longer be released; the default), forbid (anything still in use) or allow (none)"
        ),
        "lost",
    ),
}
"""The help and the default of each setting."""


def uses_our_fixture(item: Any, name: str) -> bool:
    """Return whether a test gets a fixture of the plugin, also through one that overrides it."""
    if name not in getattr(item, "fixturenames", ()) or (info := fixture_info(item)) is None:
        return False
    definitions = info.name2fixturedefs.get(name)
    if definitions is None:  # a hook has added the name
        definitions = item.session._fixturemanager.getfixturedefs(name, item) or ()
    for definition in reversed(definitions):
        if getattr(definition.func, "__module__", None) == f"{PLUGIN}.fixtures":
            return True
        if name not in definition.argnames:
            break
    return False


def requested_fixtures(item: Any) -> set[str]:
    """Return the fixtures that a test asks for, directly or not; autouse ones are left out."""
    info = fixture_info(item)
    marked = [name for marker in item.iter_markers("usefixtures") for name in marker.args]
    pending = [*getattr(info, "argnames", ()), *marked]
    found: set[str] = set()
    while pending:
        if (name := pending.pop()) not in found:
            found.add(name)
            definitions = getattr(info, "name2fixturedefs", {}).get(name, ())
            pending += [other for definition in definitions for other in definition.argnames]
    return found


def is_needed_only_by(item: Any, name: str, users: Collection[str]) -> bool:
    """Return whether a test has a fixture only because some fixtures of the plugin request it."""
    info = fixture_info(item)
    if info is None or name in info.initialnames or name not in info.name2fixturedefs:
        return False
    return all(
        requester in users and getattr(definition.func, "__module__", None) == f"{PLUGIN}.fixtures"
        for requester, definitions in info.name2fixturedefs.items()
        for definition in definitions
        if name in definition.argnames
    )


def let_other_fixtures_win(config: pytest.Config) -> None:
    """Let the fixtures of every other plugin override ours: pytest prefers the one read last."""
    if read_fixtures_first(config, PLUGIN):
        return
    ours = dict(_fixtures_of(sys.modules[PLUGIN]))
    again = ModuleType("foundation_lab_overrides")
    for name, plugin in config.pluginmanager.list_name_plugin():
        if not name.endswith("conftest.py") and plugin is not sys.modules[PLUGIN]:
            vars(again).update(pair for pair in _fixtures_of(plugin) if pair[0] in ours)
    config.pluginmanager.register(again)


def _fixtures_of(plugin: object) -> Iterator[tuple[str, object]]:
    """Yield the fixtures that a plugin defines, with their names."""
    kind = type(sys.modules[PLUGIN].sim)
    for attribute in dir(plugin):
        if type(getattr_static(plugin, attribute, None)) is kind:
            fixture = getattr(plugin, attribute)
            yield getattr(fixture, "name", attribute), fixture


def is_declared_by_others(config: pytest.Config, marker: str) -> bool:
    """Return whether the project or another plugin has declared a marker of this name."""
    return any(
        line.partition(":")[0].partition("(")[0].strip() == marker and line != MARKERS[marker]
        for line in config.getini("markers")
    )


def setting(config: pytest.Config, name: str) -> Any:
    """Return the value of a setting, or our default if the project has declared it for itself."""
    description, default = SETTINGS[name]
    parsers = (value for value in vars(config).values() if isinstance(value, pytest.Parser))
    declared = "".join(declaration_of(parser, name) for parser in parsers)
    is_ours = not declared or description in declared
    return config.getini(name) if is_ours else default


def add_settings(parser: pytest.Parser) -> None:
    """Declare the settings, except those that another plugin has declared already."""
    for name, (description, default) in SETTINGS.items():
        if not declaration_of(parser, name):
            kind: Any = "bool" if default is False else None
            parser.addini(name, description, kind, default=default)


def is_switched_on(config: pytest.Config, name: str) -> bool:
    """Return whether a flag is given as an option, or else as the setting of the same name.

    Raises:
        pytest.UsageError: The setting is neither true nor false.
    """
    try:
        return bool(config.getoption(name) or setting(config, name))
    except (TypeError, ValueError) as error:
        raise pytest.UsageError(f"{name} must be true or false: {error}") from None


def options_of_a_rerun(config: pytest.Config) -> list[str]:
    """Return the options that the rerun of any test needs to fail in the same way."""
    flags = filter(config.getoption, ("--lab-strict", "--lab-audit", "--lab-two-clocks"))
    values = {name: config.getoption(name) for name in ("--lab-start", "--lab-read-cost")}
    settings = [quoted(f"{name}={value}") for name, value in values.items() if value is not None]
    return [*flags, *settings]
