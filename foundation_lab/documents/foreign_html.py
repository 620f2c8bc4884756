"""HTML that another library wrote for a notebook, reduced to what is inert within a page."""

from __future__ import annotations

import html
import re
from html.parser import HTMLParser
from typing import Final

_EMPTY: Final = frozenset({"br", "col", "hr", "img"})
_SHOWN: Final = _EMPTY | frozenset(
    """a abbr b blockquote caption code colgroup dd del details div dl dt em figcaption figure h1 h2
    h3 h4 h5 h6 i ins kbd li mark ol p pre s small span strong sub summary sup table tbody td tfoot
    th thead tr u ul svg g path rect circle ellipse line polyline polygon text tspan defs clippath
    """.split()  # noqa: SIM905  (a list would take 60 lines)
)
"""The elements that are kept. Of all others, only the text remains."""

_CODE: Final = frozenset({"script", "style"})
_ADDRESSES: Final = {
    "href": re.compile(r"https?://|mailto:|#"),
    "src": re.compile(r"data:image/"),
}
_ATTRIBUTE: Final = re.compile(r"(?!on|ping$|srcset$)[a-z][a-z0-9-]*")


def inert(markup: str, scope: str) -> str:
    """Return HTML that runs nothing, loads nothing, and closes exactly the elements that it opens.

    Its style sheets apply only within the element that the selector `scope` names.

    >>> inert('</section><b onclick="go()">bold<script>go()</script>', "#own")
    '<b>bold</b>'
    """
    reader = _Reader(scope)
    reader.feed(markup)
    reader.close()
    return "".join([*reader.parts, *(f"</{tag}>" for tag in reversed(reader.open_tags))])


def visible_text(page: str) -> str:
    """Return the lines that a page shows, with those of nested lists indented."""
    page = re.sub(r"(?s)<style>.*?</style>|</(p|div|li|tr|h\d)>|<br>", "\n", page)
    lines, depth = [], 0
    for part in re.split(r"(?=</?[ou]l\b)", page):  # each begins where a list opens or closes
        depth += part.startswith(("<ol", "<ul")) - part.startswith(("</ol", "</ul"))
        text = re.sub(r"<[^>]*>", "", re.sub(r"</t[dh]>\s*", "  ", part))
        lines += ["    " * (depth - 1) + line.strip() for line in text.splitlines() if line.strip()]
    return html.unescape("\n".join(lines))


class _Reader(HTMLParser):
    """Writes the harmless part of what it reads to `parts`."""

    def __init__(self, scope: str) -> None:
        super().__init__()
        self.parts: list[str] = []
        self.open_tags: list[str] = []
        self._scope = scope
        self._code: str | None = None

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self._code = tag if tag in _CODE else None
        if tag not in _SHOWN:
            return
        kept = {name: value or "" for name, value in attrs if _is_harmless(name, value or "")}
        attributes = "".join(f' {name}="{html.escape(value)}"' for name, value in kept.items())
        self.parts.append(f"<{tag}{attributes}>")
        if tag not in _EMPTY:
            self.open_tags.append(tag)

    def handle_endtag(self, tag: str) -> None:
        self._code = None
        if tag not in self.open_tags:
            return
        closed = None
        while closed != tag:
            closed = self.open_tags.pop()
            self.parts.append(f"</{closed}>")

    def handle_data(self, data: str) -> None:
        if self._code is None:
            self.parts.append(html.escape(data, quote=False))
        elif self._code == "style" and _can_be_nested(data):
            self.parts.append(f"<style>{self._scope}{{{data}}}</style>")


def _is_harmless(name: str, value: str) -> bool:
    if name in _ADDRESSES:
        return _ADDRESSES[name].match(value) is not None
    return _ATTRIBUTE.fullmatch(name) is not None


def _can_be_nested(css: str) -> bool:
    """Return whether a style sheet can end neither a rule nor an element around it."""
    depth = 0
    for brace in re.findall(r"[{}]", css):
        depth += 1 if brace == "{" else -1
        if depth < 0:
            return False
    return "<" not in css
