"""Whose name it is: a project may have a fixture, a marker or a setting with a name of ours."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from collections.abc import Collection

    import pytest

PLUGIN: Final = __name__.rpartition(".")[0]

MARKERS: Final = {
    "lab": (
        "lab(seed, seeds, schedule, jitter, leaks, failures, search, without): how to run a test: "
        "its seed (default: --lab-seed, which is 0); the number of seeds, counted from that "
        "one; the order of steps at one instant (fifo, shuffle, pct); the variation of delays "
        "(0.05: 5 %); the leaks that fail the test (allow, lost, forbid); the exceptions that are "
        "failures of the simulated world; the runs of a search for races (0: none, even with "
        "--lab-search); the kinds of disturbance that a search leaves out"
    ),
    "seeds": "seeds(n): run the test with n seeds; short for lab(seeds=n)",
    "real_time": "real_time: run the test in real time, although --lab-virtual is given",
}
"""The declaration of each marker."""

SETTINGS: Final = {
    "lab_wall_limit": ("default of --lab-wall-limit", ""),
    "lab_search_budget": ("default of --lab-search-budget", ""),
    "lab_leaks": (
        (
            "the leaks that fail a test of the fixture 'sim': lost (what can no longer be "
            "returned), forbid (all that is still in use), allow (none)"
        ),
        "lost",
    ),
}
"""The help and the default of each setting."""


def uses_our_fixture(item: Any, name: str) -> bool:
    """Return whether a test gets a fixture of the plugin, also through one that overrides it."""
    if name not in getattr(item, "fixturenames", ()):
        return False
    definitions = getattr(getattr(item, "_fixtureinfo", None), "name2fixturedefs", {}).get(name)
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
    info = getattr(item, "_fixtureinfo", None)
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
    info = getattr(item, "_fixtureinfo", None)
    if info is None or name in info.initialnames or name not in info.name2fixturedefs:
        return False
    return all(
        requester in users and getattr(definition.func, "__module__", None) == f"{PLUGIN}.fixtures"
        for requester, definitions in info.name2fixturedefs.items()
        for definition in definitions
        if name in definition.argnames
    )


def let_other_fixtures_win(config: pytest.Config) -> None:
    """Make pytest read our fixtures first, so that those of every other plugin override them."""
    registrations: Any = config.hook.pytest_plugin_registered._call_history
    registrations.sort(key=lambda each: getattr(each[0]["plugin"], "__name__", None) != PLUGIN)


def is_declared_by_others(config: pytest.Config, marker: str) -> bool:
    """Return whether the project or another plugin has declared a marker of this name."""
    return any(
        line.partition(":")[0].partition("(")[0].strip() == marker and line != MARKERS[marker]
        for line in config.getini("markers")
    )


def setting(config: pytest.Config, name: str) -> Any:
    """Return the value of a setting, or our default if the project has declared it for itself."""
    description, default = SETTINGS[name]
    is_ours = config._parser._inidict[name][0] == description
    return config.getini(name) if is_ours else default


def add_settings(parser: pytest.Parser) -> None:
    """Declare the settings, except those that another plugin has declared already."""
    for name, (description, default) in SETTINGS.items():
        if name not in parser._inidict:
            parser.addini(name, description, default=default)
