"""Guarded access to the private pytest and pluggy names that the plugin needs.

pytest loads the plugin on every run, and any release may rename these names. Nothing private is
therefore imported with the plugin, and each feature checks here before it starts. If a name is
missing, tests that do not use the plugin run as usual, and those that do fail with a message that
lists the missing names.
"""

from __future__ import annotations

from itertools import chain
from operator import attrgetter
from pkgutil import resolve_name
from typing import TYPE_CHECKING, Any, Final

import pytest

if TYPE_CHECKING:
    from collections.abc import Iterable

_WITH_FIXTURES: Final = (pytest.Function, pytest.DoctestItem)
"""The kinds of test that must have fixtures; those of other plugins need not."""


def why_no_fixtures(item: pytest.Item) -> str:
    """Return why the fixtures cannot work with this version of pytest, or an empty string."""
    return _refusal("provide its fixtures", _absent_for_fixtures(item))


def why_no_rounds(item: pytest.Item) -> str:
    """Return why tests cannot be rerun with this version of pytest, or an empty string."""
    absent = [
        *_absent_in_modules("_pytest.runner:runtestprotocol"),
        *_absent(item, "_report_sections", "session._setupstate.teardown_exact"),
        *(_absent(item, "_request", "_initrequest") if isinstance(item, _WITH_FIXTURES) else ()),
        *_absent_for_fixtures(item),
    ]
    return _refusal("repeat a test", absent)


def why_no_forks(session: pytest.Session, fixtures: Iterable[object]) -> str:
    """Return why a test cannot run in a fork that keeps `fixtures`, or an empty string."""
    has_folders = session.config.pluginmanager.has_plugin("tmpdir")
    absent = [
        *_absent_in_modules("_pytest.runner:check_interactive_exception"),
        *_absent(session, "_setupstate.stack"),
        *(_absent(session, "config._tmp_path_factory") if has_folders else ()),
        *(name for fixture in fixtures for name in _absent(fixture, "_finalizers")),
    ]
    return _refusal("search for races at first use", absent)


def fixture_info(item: Any) -> Any:
    """Return pytest's table of the fixtures of a test, or ``None`` if it cannot be read."""
    return None if _absent_for_fixtures(item) else getattr(item, "_fixtureinfo", None)


def declaration_of(parser: pytest.Parser, setting: str) -> str:
    """Return pytest's entry for a setting, with its help text, or an empty string.

    All of the parser's tables are searched, so their names do not matter.
    """
    tables = (table for table in vars(parser).values() if isinstance(table, dict))
    return "".join(repr(table[setting]) for table in tables if setting in table)


def read_fixtures_first(config: pytest.Config, plugin: str) -> bool:
    """Make pytest read the fixtures of a plugin before all others; return whether that worked."""
    try:
        registrations: Any = config.hook.pytest_plugin_registered._call_history
        registrations.sort(key=lambda each: getattr(each[0]["plugin"], "__name__", None) != plugin)
    except (AttributeError, LookupError, TypeError):
        return False
    return True


def skip_rewriting(manager: pytest.PytestPluginManager, package: str) -> None:
    """Keep pytest from rewriting the assertions of a plugin's package, if that is possible."""
    rewriter = getattr(manager, "rewrite_hook", None)
    getattr(rewriter, "_must_rewrite", set()).discard(package)
    getattr(rewriter, "_marked_for_rewrite_cache", {}).clear()


def prepend_to_traceback(report: pytest.TestReport, lines: list[str]) -> bool:
    """Put lines before the first traceback of a report; return whether that worked."""
    try:
        entry = resolve_name("_pytest._code.code:ReprEntryNative")(lines)
        failure: Any = report.longrepr
        first = failure.chain[0][0] if hasattr(failure, "chain") else failure.reprtraceback
        first.reprentries = [entry, *first.reprentries]
    except (AttributeError, ImportError):  # also if the report is only a string
        return False
    return True


def terminal_file(config: pytest.Config) -> Any:
    """Return the file behind pytest's terminal writer, or ``None`` if it cannot be found."""
    return getattr(config.get_terminal_writer(), "_file", None)


def process_of_worker(node: Any) -> Any:
    """Return the process of an xdist worker, or ``None`` if it is remote or cannot be found."""
    process = getattr(getattr(node.gateway, "_io", None), "popen", None)
    return process if node.gateway.spec.popen else None


def _absent_for_fixtures(item: Any) -> list[str]:
    if not isinstance(item, _WITH_FIXTURES):
        return []
    tables = (f"_fixtureinfo.{name}" for name in ("argnames", "initialnames", "name2fixturedefs"))
    if absent := _absent(item, *tables, "session._fixturemanager.getfixturedefs"):
        return absent
    fixture = next(chain.from_iterable(item._fixtureinfo.name2fixturedefs.values()), None)
    return _absent(fixture, "argname", "argnames", "cached_result", "func") if fixture else []


def _absent(owner: object, *paths: str) -> list[str]:
    """Return the dotted attribute paths that an object lacks."""
    absent = []
    for path in paths:
        try:
            attrgetter(path)(owner)
        except AttributeError:
            absent.append(f"{type(owner).__name__}.{path}")
    return absent


def _absent_in_modules(name: str) -> list[str]:
    """Return ``[name]`` if the ``module:attribute`` name does not exist, and otherwise ``[]``."""
    try:
        resolve_name(name)
    except (AttributeError, ImportError):
        return [name]
    return []


def _refusal(action: str, absent: list[str]) -> str:
    if not absent:
        return ""
    return (
        f"foundation-lab cannot {action} with pytest {pytest.__version__}, which lacks "
        f"{', '.join(dict.fromkeys(absent))}. Upgrade foundation-lab, or install an older pytest."
    )
