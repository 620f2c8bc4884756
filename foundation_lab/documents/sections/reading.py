"""Turns whatever a notebook can show into the sections of a report."""

from __future__ import annotations

import inspect
import re
from collections.abc import Iterator, Mapping, Sequence, ValuesView
from dataclasses import dataclass, replace
from itertools import pairwise
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.documents.author_markdown import dedented, reader
from foundation_lab.documents.blocks import Figure, Prose, Section, without_figures
from foundation_lab.documents.sections.objects import blocks_of
from foundation_lab.documents.sheets import cut_to
from foundation_lab.documents.table import Table
from foundation_lab.errors import warn_without_failing

if TYPE_CHECKING:
    from foundation_lab.documents.blocks import Block

_ANALYSES: Final = {"percentiles", "trends", "correlations", "anomalies", "breakdown", "impact"}
"""The functions of `lab` that users try to add to a report by name."""

_LONGEST_STEM: Final = 21
"""With " settings", this fits the 31 characters that Excel allows in a sheet's name."""


@dataclass(frozen=True)
class _Heading:
    """The start of a section."""

    title: str


def sections_of(given: object) -> list[Section]:
    """Return the `sections` argument of a report as sections.

    Raises:
        TypeError: An item is ``None``.
    """
    items = [] if given is None else list(_flattened(given))
    if items and not isinstance(items[0], _Heading):
        items.insert(0, _Heading(""))

    # A link may be defined in another text than the one that uses it.
    references: dict[str, Any] = {}
    for item in items:
        if isinstance(item, Prose):
            references = {**item.references, **references}

    sections: list[Section] = []
    for item in items:
        if isinstance(item, _Heading):
            blocks: list[Block] = []
            anchor = f"own-{len(sections) + 1}"
            sections.append(Section(item.title, blocks, anchor=anchor, is_authors=True))
        elif isinstance(item, Prose):
            blocks.append(replace(item, references={**references, **item.references}))
        else:
            own = blocks_of(item, scope=f"#{sections[-1].anchor}")
            blocks += _with_sheets_named(own, sections[-1].title)
    # Formats omit an empty section, but a heading alone may introduce the sections below it.
    return [replace(section, blocks=section.blocks or [Prose("")]) for section in sections]


def _with_sheets_named(blocks: Sequence[Block], title: str) -> list[Block]:
    """Name an item's main sheet after its section, and its others as in ``Costs settings``."""
    sheets = [table for table in _tables_in(blocks) if table.has_sheet and len(table)]
    # The verdicts on objectives, which can be turned, come before a result's main table.
    main = min(sheets, key=lambda table: table.can_turn, default=Table())
    title = title or main.name or "table"
    stem = cut_to(_LONGEST_STEM, title)

    def named(block: Block) -> Block:
        match block:
            case Section():
                return replace(block, blocks=list(map(named, block.blocks)))
            case Figure():
                return replace(block, fallback=list(map(named, block.fallback)))
            case Table() if block is main:
                return replace(block, name=title)
            case Table():
                return replace(block, name=f"{stem} {block.name.removeprefix(stem).strip()}")
            case _:
                return block

    return list(map(named, blocks))


def _tables_in(blocks: Sequence[Block]) -> Iterator[Table]:
    for block in without_figures(blocks):
        if isinstance(block, Section):
            yield from _tables_in(block.blocks)
        elif isinstance(block, Table):
            yield block


def _flattened(given: Any) -> Iterator[Any]:
    """Yield the headings and the items in order, with each text as `Prose`."""
    _check(given)
    if isinstance(given, Mapping):
        for title, content in given.items():
            yield _Heading(str(title))
            yield from _flattened(content)
    elif type(given) in {list, tuple} or isinstance(given, Iterator | ValuesView):
        for each in given:  # a named tuple is a result, and not a list of sections
            yield from _flattened(each)
    elif isinstance(given, str):
        yield from _split_at_headings(given)
    else:
        yield given


def _check(given: object) -> None:
    if given is None:
        raise TypeError(
            "A report section is None. Pass the figure or table itself, without calling .show()."
        )
    if inspect.isfunction(given) or inspect.ismethod(given):
        warn_without_failing(
            f"A report section is the function {given.__name__!r}, so the report "
            "shows only its name. Call it and pass the result, as in lab.percentiles(run).",
            UserWarning,
        )
    if isinstance(given, str) and given in _ANALYSES:
        warn_without_failing(
            f"A report section is the string {given!r}, so the report shows only that word. To "
            f"include the analysis, pass lab.{given}(run).",
            UserWarning,
        )


def _split_at_headings(text: str) -> Iterator[_Heading | Prose]:
    """Yield each heading of the first two levels, and the texts between them."""
    text = dedented(text)
    found: dict[str, Any] = {"references": {}}
    lines, tokens = re.split(r"\r\n?|\n", text), reader().parse(text, found)
    done = 0
    for token, content in pairwise(tokens):
        if token.type == "heading_open" and token.tag in {"h1", "h2"} and not token.level:
            start, end = token.map or (done, done)
            if before := "\n".join(lines[done:start]).strip("\n"):
                yield Prose(before, found["references"])
            yield _Heading("".join(each.content for each in content.children or ()))
            done = end
    if rest := "\n".join(lines[done:]).strip("\n"):
        yield Prose(rest, found["references"])
