"""Markers in pages, which the site replaces by text from the source code.

| marker, on a line of its own | is replaced by |
|---|---|
| `<!-- example: services.Retry -->` | the example in the docstring of this name |
| `<!-- events: retry -->` | the events of this family, with their fields |
| `<!-- keys: backend -->` | the keys of this kind of service, or part of a scenario file |
"""

from __future__ import annotations

import inspect
import re
from pkgutil import resolve_name
from textwrap import dedent

from docs.site import keys
from foundation_lab.telemetry import Event, catalogue, fields_of

MARKER = re.compile(r"^<!-- (example|events|keys): ([\w. ]+) -->$", re.MULTILINE)
EXAMPLE = re.compile(r"^Examples?:\n((?:(?: .*)?\n)+)", re.MULTILINE)


def expanded(page: str) -> str:
    """Return the text of a page with its markers replaced."""
    makers = {"example": example, "events": events, "keys": keys.table}
    return MARKER.sub(lambda marker: makers[marker[1]](marker[2]), page)


def example(name: str) -> str:
    """Return the examples of a docstring as Markdown; `name` is a path below the package."""
    owner, _, attribute = f"foundation_lab.{name}".rpartition(".")
    section = EXAMPLE.search(f"{inspect.getdoc(getattr(resolve_name(owner), attribute))}\n")
    if section is None:
        raise LookupError(f"the docstring of {name} has no section 'Examples:'")
    paragraphs = dedent(section[1]).strip().split("\n\n")
    text = "\n\n".join(
        f"```pycon\n{each}\n```" if each.startswith(">>>") else each for each in paragraphs
    )
    return re.sub(r" *# doctest:.*", "", text.replace("\n```\n\n```pycon\n", "\n\n"))


def families() -> dict[str, list[type[Event]]]:
    """Return the event classes of the package by family, such as `retry`."""
    found: dict[str, list[type[Event]]] = {}
    for cls in catalogue.classes():
        if cls.__module__.startswith("foundation_lab.telemetry.events."):
            found.setdefault(_name(cls).partition(".")[0], []).append(cls)
    return found


def events(family: str) -> str:
    """Return the table of the events of a family."""
    lines = ["| event | meaning | fields |", "| --- | --- | --- |"]
    for cls in families()[family]:
        meaning = " ".join((cls.__doc__ or "").split())
        fields = [
            f"`{each.name}`" + (f" ({each.unit})" if each.unit else "") for each in fields_of(cls)
        ]
        lines.append(f"| `{_name(cls)}` | {meaning} | {', '.join(fields)} |")
    return "\n".join(lines) + "\n"


def as_text(text: str) -> str:
    """Return plain text as Markdown for the cell of a table."""
    return re.sub(r"[\[\]*|]", r"\\\g<0>", text).replace("<", "&lt;")


def _name(cls: type[Event]) -> str:
    return cls.event_name.removeprefix("foundation.")
