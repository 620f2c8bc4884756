"""Update the parts of the manual that come from the source code: ``make manual``.

They are stored as Markdown, so that the manual reads on a code host as it does in the site.

| part | source |
|---|---|
| the block below a line such as `<!-- example: services.Retry -->` | the docstring of this name |
| `docs/api.md` | the list in `overview.py`, and the first line of each docstring |
| `docs/metrics.md` | the vocabulary of objectives, and the meanings in `metrics.py` |
| `docs/warnings.md` | the warning classes, and the remedies in `warning_classes.py` |
| `docs/reference/keys/` | the models of scenario files |
| `docs/reference/events/` | the event classes |
"""

from __future__ import annotations

import inspect
import re
from pathlib import Path
from pkgutil import resolve_name
from textwrap import dedent

from docs.site import keys, metrics, overview, warning_classes
from foundation_lab.telemetry import Event, catalogue, fields_of

DOCS = Path(__file__).parents[1]
REFERENCE = DOCS / "reference"
NOTICE = "<!-- `make manual` writes this page from the source code. -->"
MARKED_EXAMPLE = re.compile(
    r"^(?P<marker><!-- example: (?P<name>[\w.]+) -->)$(?:\n+```pycon\n.*?^```$)?",
    re.DOTALL | re.MULTILINE,
)
EXAMPLES_SECTION = re.compile(r"^Examples?:\n((?:(?: .*)?\n)+)", re.MULTILINE)
EVENTS_INTRODUCTION = """# Events

These pages list the built-in events, with one page for each family. `foundation-lab events` prints
the same list. To get the events of a run as a dataframe, pass a name or a pattern to
`run.frame`, such as `"retry.backoff"` or `"retry.*"`. A recording stores each name with the
prefix `foundation.`, which you may leave out. The events of agents are in the family `mabeam`.

A field with a unit in brackets is a measurement: `s` means seconds, `By` bytes, `1` a plain number,
and `{time}` the unit of time of a SimPy model. The other fields are metadata, such as names and
reasons. Each event also has the [fields that all events share](../../components.md#events).
"""


def update() -> None:
    """Write the pages that are out of date, and delete reference pages without a source."""
    for page, text in outdated().items():
        if text is None:
            page.unlink()
        else:
            page.parent.mkdir(parents=True, exist_ok=True)
            page.write_text(text, encoding="utf-8", newline="\n")
        print(page.relative_to(DOCS.parent))


def outdated() -> dict[Path, str | None]:
    """Return the right text of each page that differs from its source; None if it must go."""
    stored = {page: page.read_text(encoding="utf-8") for page in sorted(DOCS.rglob("*.md"))}
    wanted: dict[Path, str | None] = {
        page: None if text.startswith(NOTICE) else with_examples(text)
        for page, text in stored.items()
    }
    for path, text in (keys.pages() | event_pages()).items():
        wanted[REFERENCE / path] = f"{NOTICE}\n\n{text}"
    for name, source in {"api": overview, "metrics": metrics, "warnings": warning_classes}.items():
        wanted[DOCS / f"{name}.md"] = f"{NOTICE}\n\n{source.page()}"
    return {page: text for page, text in wanted.items() if text != stored.get(page)}


def with_examples(page: str) -> str:
    """Return the text of a page with the current example below each marker."""
    return MARKED_EXAMPLE.sub(
        lambda found: f"{found['marker']}\n```pycon\n{example(found['name'])}\n```", page
    )


def example(name: str) -> str:
    """Return the code of a docstring's examples; `name` is a path below the package."""
    owner, _, attribute = f"foundation_lab.{name}".rpartition(".")
    value = getattr(resolve_name(owner), attribute)
    section = EXAMPLES_SECTION.search(f"{inspect.getdoc(value)}\n")
    if section is None:
        raise LookupError(f"the docstring of {name} has no section 'Examples:'")
    paragraphs = dedent(section[1]).strip().split("\n\n")
    code = "\n\n".join(each for each in paragraphs if each.startswith(">>>"))
    # A doctest sees the names of its module; a reader who copies it does not.
    is_called = re.search(rf"(?<![\w.]){attribute}\(", code)
    if is_called and not re.search(rf"import .*\b{attribute}\b", code):
        code = f">>> from {owner} import {attribute}\n{code}"
    return re.sub(r" *# doctest:.*", "", code)


def event_pages() -> dict[str, str]:
    """Return the page of each family of events, such as `retry`, and their index, by its path."""
    families: dict[str, list[type[Event]]] = {}
    for cls in catalogue.classes():
        if cls.__module__.startswith("foundation_lab.telemetry.events."):
            families.setdefault(_name(cls).partition(".")[0], []).append(cls)
    links = [f"- [`{family}`]({family}.md)\n" for family in sorted(families)]
    tables = {
        f"events/{family}.md": f"# Events: {family}\n\n[All events](README.md)\n\n{_table(classes)}"
        for family, classes in families.items()
    }
    return {"events/README.md": "".join([EVENTS_INTRODUCTION, "\n", *links]), **tables}


def _table(classes: list[type[Event]]) -> str:
    lines = ["| Event | Description | Fields |", "|---|---|---|"]
    for cls in sorted(classes, key=_name):
        meaning = " ".join(inspect.cleandoc(cls.__doc__ or "").split())
        fields = [
            f"`{each.name}`" + (f" ({each.unit})" if each.unit else "") for each in fields_of(cls)
        ]
        lines.append(f"| `{_name(cls)}` | {meaning} | {', '.join(fields)} |")
    return "\n".join(lines) + "\n"


def _name(cls: type[Event]) -> str:
    return cls.event_name.removeprefix("foundation.")


if __name__ == "__main__":
    update()
