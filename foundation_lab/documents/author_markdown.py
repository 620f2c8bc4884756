"""Reads the Markdown that a report's author passes in `sections`, in which HTML is only text."""

from __future__ import annotations

import html
import inspect
import re
import textwrap
from itertools import groupby
from typing import TYPE_CHECKING, Final

from foundation_lab.documents.foreign_html import inert
from foundation_lab.errors import warn

if TYPE_CHECKING:
    from markdown_it import MarkdownIt

    from foundation_lab.documents.blocks import Prose

_TAG_OR_LITERAL: Final = re.compile(
    r"""
    \\.                                        # an escaped character
    | (?<!`)(`++).+?(?<!`)\1(?!`)              # a code span
    | <[a-z][a-z\d+.-]+[:@][^\s<>]*>           # an autolink
    | (?P<tag><)(?=[a-z/!?])
    """,
    re.VERBOSE | re.DOTALL | re.IGNORECASE,
)


def reader() -> MarkdownIt:
    """Return a reader of CommonMark with tables, for which HTML is text."""
    from markdown_it import MarkdownIt  # noqa: PLC0415  (only sections with text need it)

    return MarkdownIt("commonmark", {"html": False}).enable(["table", "strikethrough"])


def html_of(prose: Prose) -> str:
    """Return an author's text as HTML that runs nothing and loads nothing."""
    page: str = reader().render(prose.source, {"references": dict(prose.references)})
    for address in re.findall(r'<img src="(?!data:)([^"]*)"', page):
        message = (
            f"The image {html.unescape(address)} was omitted, because reports do not load external "
            "files. Pass IPython.display.Image(path) as a section instead."
        )
        warn(message, UserWarning)
    return inert(page, "")


def dedented(text: str) -> str:
    r"""Return Markdown without the indentation of the program, which would make it a code block.

    A string's first line follows the quotes, so the margin is normally taken from the others. That
    would flatten a list whose other lines are all nested in the first. Such a text keeps its shape,
    unless it is indented like a program and has a heading or a paragraph at that margin.

    >>> dedented("Steps:\n    - wait"), dedented("- db\n    - add a replica")
    ('Steps:\n- wait', '- db\n    - add a replica')
    """
    usual = inspect.cleandoc(text)
    if _is_indented(text) and not _has_only_lists(usual):
        return usual
    # Closing quotes on a line of their own show how far the first line is really indented.
    last_line = text.rpartition("\n")[2]
    margin = last_line if last_line.isspace() and not text[0].isspace() else ""
    as_written = textwrap.dedent(margin + text)
    flat, nested = _depths_of_items(usual), _depths_of_items(as_written)
    return as_written if len(nested) >= len(flat) and sum(nested) > sum(flat) else usual


def embeddable(text: str) -> str:
    """Return Markdown with its HTML escaped, and with an unfinished code block closed.

    >>> embeddable("**A** <b> and `<b>`")
    '**A** &lt;b> and `<b>`'
    """
    lines = re.split(r"\r\n?|\n", text)
    # The added paragraph is the last token, unless an open fence swallows it.
    tokens = reader().parse(f"{text}\n\nend")
    # Prose is escaped block by block, since a code span cannot continue in the next one.
    block_of = {
        line: token.map[0]
        for token in tokens
        if token.type in {"inline", "tr_open"} and token.map
        for line in range(*token.map)
    }
    parts = []
    for block, numbers in groupby(range(len(lines)), block_of.get):
        part = "\n".join(lines[number] for number in numbers)
        parts.append(part if block is None else _TAG_OR_LITERAL.sub(_without_tag, part))
    if tokens[-1].type == "fence":
        parts.append(tokens[-1].markup)
    return "\n".join(parts)


def _is_indented(text: str) -> bool:
    return all(line.startswith(("    ", "\t")) for line in text.splitlines()[1:] if line.strip())


def _has_only_lists(text: str) -> bool:
    return all("_list_" in token.type for token in reader().parse(text) if token.level == 0)


def _depths_of_items(text: str) -> list[int]:
    return [token.level for token in reader().parse(text) if token.type == "list_item_open"]


def _without_tag(found: re.Match[str]) -> str:
    return "&lt;" if found["tag"] else found[0]
