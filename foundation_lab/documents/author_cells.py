"""An author's Markdown for a workbook, whose cells have neither markup nor links."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.documents.author_markdown import reader
from foundation_lab.documents.table import Column, Table

if TYPE_CHECKING:
    from collections.abc import Iterator

    from markdown_it.tree import SyntaxTreeNode

    from foundation_lab.documents.blocks import Prose

_INDENT: Final = "    "


def parts_of(prose: Prose, *, numbers: bool = True) -> Iterator[str | Table]:
    r"""Yield each paragraph or list as plain text, and each table. A text may be empty.

    >>> from foundation_lab.documents.blocks import Prose
    >>> list(parts_of(Prose("3. See [this](https://a.test)\n4. Wait")))
    ['3. See this (https://a.test)\n4. Wait']
    """
    from markdown_it.tree import SyntaxTreeNode  # noqa: PLC0415  (only sections with text need it)

    tokens = reader().parse(prose.source, {"references": dict(prose.references)})
    for block in SyntaxTreeNode(tokens).children:
        lines: list[str] = []
        for part in _lines(block):
            if isinstance(part, str):
                lines.append(part)
            else:
                yield from ("\n".join(lines), _table(part, numbers=numbers))
                lines = []
        yield "\n".join(lines)


def _lines(node: SyntaxTreeNode) -> Iterator[str | SyntaxTreeNode]:
    """Yield the lines of a block. A table stays whole, also within a list or a quotation."""
    if node.type == "table":
        yield node
    elif node.type == "inline":
        yield from _text(node).split("\n")
    elif node.type in {"fence", "code_block"}:
        yield from node.content.splitlines()
    else:
        first, others = _prefixes(node)
        lines = [line for child in node.children for line in _lines(child)] or [""]
        for number, line in enumerate(lines):
            yield (others if number else first) + line if isinstance(line, str) else line


def _prefixes(node: SyntaxTreeNode) -> tuple[str, str]:
    """Return what stands before the first line of a block, and before its other lines."""
    if node.type == "blockquote":
        return "> ", "> "
    if node.type != "list_item" or node.parent is None:
        return "", ""
    if node.parent.type == "bullet_list":
        return "• ", _INDENT
    return f"{int(node.parent.attrs.get('start', 1)) + node.siblings.index(node)}. ", _INDENT


def _text(node: SyntaxTreeNode) -> str:
    inner = "".join(map(_text, node.children))
    match node.type:
        case "link" if node.markup != "autolink" and inner != node.attrs["href"]:
            return f"{inner} ({node.attrs['href']})"
        case "image":
            return f"[image “{inner}” omitted]" if inner else "[image omitted]"
        case "s":  # without the line through it, the text would say what its author withdrew
            return f"~~{inner}~~"
        case "softbreak":
            return " "
        case "hardbreak":
            return "\n"
        case _:
            return inner if node.children else node.content


def _table(node: SyntaxTreeNode, *, numbers: bool) -> Table:
    rows = [map(_text, row.children) for part in node.children for row in part.children]
    return Table(
        [
            Column(heading, _as_numbers(cells) if numbers else cells)
            for heading, *cells in zip(*rows, strict=True)
        ]
    )


def _as_numbers(cells: list[str]) -> list[str] | list[float | None]:
    """Return a column as numbers, unless that would change a text such as ``1.10`` or ``007``.

    >>> _as_numbers(["12", "", "1.5"]), _as_numbers(["1.9", "1.10"])
    ([12, None, 1.5], ['1.9', '1.10'])
    """
    try:
        values = [(float(each) if "." in each else int(each)) if each else None for each in cells]
    except ValueError:
        return cells
    is_same = all(not text or str(value) == text for value, text in zip(values, cells, strict=True))
    return values if is_same else cells
