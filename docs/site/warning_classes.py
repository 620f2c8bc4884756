"""The table of all warnings, `docs/warnings.md`.

The classes are found in the source code, and their docstrings say what they mean. The remedies are
written here, and a warning without one is an error.
"""

from __future__ import annotations

import re
from importlib import import_module
from pathlib import Path

import foundation_lab
from docs.site.reference import PACKAGES, summary
from foundation_lab.errors import DoubtfulResult

PACKAGE = Path(foundation_lab.__file__).parent
SUBCLASS = re.compile(r"^class (\w+)\(([\w, .]+)\):", re.MULTILINE)

REMEDIES = {
    "ModelDefect": "Fix the line that it names.",
    "ModelFailed": "Repeat that seed with `lab.run` for the traceback.",
    "LostWait": "Yield or await the wait.",
    "ForeignComponent": "Create all components on one simulation.",
    "AgentsBusy": "Pass `wait_for_agents=True`.",
    "EstimatedSuccess": "Run the model function, [marked](verdicts.md#unasked-runs) if need be.",
    "RunInterrupted": "Run it again.",
    "NotRecorded": "Fix the cause that it names.",
    "SameRuns": "Use the `seed` argument, or pass `seeds=1`.",
    "RunsFailed": "Narrow the ranges, or fix the model.",
    "IncompleteGate": "Add the limit that it suggests, or run for longer.",
    "VacuousWait": "[Correct the check](pytest.md#vacuous-checks).",
    "UnstartedCall": "Start it with `yield from` or `sim.process`.",
    "NotAllRead": "Repair the file, or accept [bounds](verdicts.md#missing-data).",
    "DoesNotFit": "Declare the unit or column.",
    "DoubtfulUserWarning": "Follow the message.",
    "DoubtfulRuntimeWarning": "Follow the message.",
    "TableNotWritten": "Free some space.",
    "WrittenAsHtml": "Install what it names.",
}

EXCEPTIONS = {
    "UnstartedCall": "always",
    "VacuousWait": "if certain; else strict",
    "DoubtfulUserWarning": "if certain; else strict",
    "DoubtfulRuntimeWarning": "if certain; else strict",
    "RunInterrupted": "strict; for a sweep, audit",
}
"""The classes that are issued with `is_certain` or as a notice; see `errors.warn`."""

INTRODUCTION = """# Warnings

A warning fails a test by default only if a check certainly could not have failed.
[Strict mode](pytest.md#strict-mode) fails on the other doubts, which all derive from
`foundation_lab.errors.DoubtfulResult`. A test can [expect one](pytest.md#expecting-a-warning).
Advice on speed or appearance is a plain `UserWarning` or `RuntimeWarning`.

| Warning | Meaning | What to do | Fails a test |
|---|---|---|---|
"""


def page() -> str:
    """Return the page as Markdown.

    Raises:
        LookupError: A warning has no remedy, or a remedy no warning.
    """
    classes = _classes()
    if differing := classes.keys() ^ REMEDIES.keys():
        raise LookupError(f"update REMEDIES in docs/site/warning_classes.py: {sorted(differing)}")
    return INTRODUCTION + "".join(_row(classes[name], remedy) for name, remedy in REMEDIES.items())


def _classes() -> dict[str, type[Warning]]:
    """Return the package's warnings by name, without importing the modules that define none."""
    definitions = [
        (path, name, set(bases.split(", ")))
        for path in PACKAGE.rglob("*.py")
        for name, bases in SUBCLASS.findall(path.read_text(encoding="utf-8"))
    ]
    found: dict[str, type[Warning]] = {}
    while more := [
        (path, name)
        for path, name, bases in definitions
        if name not in found and any(base in found or base.endswith("Warning") for base in bases)
    ]:
        for path, name in more:
            module = ".".join(path.relative_to(PACKAGE.parent).with_suffix("").parts)
            found[name] = getattr(import_module(module), name)
    return {name: cls for name, cls in found.items() if cls is not DoubtfulResult}


def _row(cls: type[Warning], remedy: str) -> str:
    meaning = re.sub(r"^(A warning|Warns) that | Internal: .*", "", summary(cls))
    usual = "strict" if issubclass(cls, DoubtfulResult) else "never"
    fails = EXCEPTIONS.get(cls.__name__, usual)
    return f"| `{_public_name(cls)}` | {meaning[0].upper()}{meaning[1:]} | {remedy} | {fails} |\n"


def _public_name(cls: type[Warning]) -> str:
    """Return the name of a class, after that of the public package that has it, if any does."""
    for package in PACKAGES:
        if cls.__module__.startswith(f"foundation_lab.{package}"):
            module = import_module(f"foundation_lab.{package}")
            if hasattr(module, cls.__name__):
                return f"{package}.{cls.__name__}"
    return cls.__name__
