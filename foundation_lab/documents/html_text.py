"""Names and sentences as HTML, and the look of each kind of element.

A notebook cell cannot rely on a style sheet, so its styles are inline. It sets no colours for
ordinary text, and thus follows the notebook's theme. A page uses the classes in ``page.css``.
"""

from __future__ import annotations

import html
import re
from dataclasses import dataclass, field
from typing import Final

from foundation_lab.charts import palette
from foundation_lab.charts.names import NameStyles
from foundation_lab.prose import CODE
from foundation_lab.units.formatting import printable

_UNIT: Final = r"(?:%|(?:[mµ]?s|min|h|d)\b)"
BEFORE_UNIT: Final = re.compile(rf"(?<=\d) (?={_UNIT})")
_QUANTITY: Final = re.compile(rf"\d[\d.,–]* {_UNIT}")
_CALL: Final = re.compile(r"\w\(.*\)|^foundation-lab |^yield ")
_BETWEEN_WORDS: Final = re.compile(r"(?<=[_.])(?=[a-zA-Z])")
_LONGEST_UNBROKEN: Final = 26
"""The characters of a verdict that fit in one line on a phone."""


def _ink(name: str, colour: str) -> str:
    """Return a property twice, since an untrusted notebook drops unknown CSS functions."""
    return f"{name}:{colour};{name}:{palette.in_either_theme(colour)}"


_SOFT: Final = "opacity:0.75;font-size:90%"
_CELL: Final = "padding:.4em .6em;text-align:"  # front ends such as marimo add no padding
_FIGURE: Final = "flex:1 1 9em;min-width:0;padding-top:6px;border-top:2px solid"
_STYLES: Final = {
    "text": "max-width:60em;margin:2px 0",
    "caution": "max-width:60em;margin:4px 0",
    "context": "opacity:0.75",
    "verdict": "max-width:52em;font-size:18px;line-height:1.3;margin:4px 0",
    "headline": "max-width:60em;margin:4px 0",
    "soft": _SOFT,
    "name": "font:inherit;font-weight:600;color:inherit;background:none;padding:0",
    "shared": "font-weight:400;opacity:0.75",
    "title": "font-weight:600;margin-top:12px",
    "subtitle": f"{_SOFT};font-weight:400",
    "fold": f"{_SOFT};cursor:pointer;margin-top:6px",
    "section": "margin:8px 0",
    "figures": "display:flex;flex-wrap:wrap;gap:8px 24px;max-width:72em;margin:12px 0",
    "figure": _FIGURE,
    "figure good": f"{_FIGURE};{_ink('border-color', palette.GOOD)}",
    "figure bad": f"{_FIGURE};{_ink('border-color', palette.RED)}",
    "value": "font-size:26px;line-height:1.2;font-weight:600",
    "unit": "font-size:16px;font-weight:400",
    "reference": "opacity:0.75",
    "good": _ink("color", palette.GOOD),
    "bad": _ink("color", palette.RED),
    "key": "display:inline-block;width:9px;height:9px;border-radius:2px;margin-right:6px",
    "scroll": "overflow-x:auto",
    "grid": "margin:4px 0;table-layout:auto",
    "words": f"{_CELL}left",
    "group": f"{_CELL}left;min-width:7em",
    "above-number": f"{_CELL}right",
    "number": f"{_CELL}right;white-space:nowrap",
    "change": "white-space:normal",
    "before": "opacity:0.75;white-space:nowrap",
    "mark": "display:block",
}
"""The inline style for each class."""

_WITHOUT_CLASS: Final = {"text", "words", "name"}


def escaped(text: str) -> str:
    """Escape arbitrary text."""
    return html.escape(printable(text))


@dataclass
class Style:
    """Writes the small parts of a page or a cell, for the run whose `names` it currently has."""

    is_page: bool
    names: NameStyles = field(default_factory=NameStyles)

    def look(self, name: str) -> str:
        """Return the attribute that gives an element the look of a class."""
        if self.is_page:
            return "" if name in _WITHOUT_CLASS else f' class="{name}"'
        return f' style="{_STYLES[name]}"' if name in _STYLES else ""

    def sentence(self, text: str) -> str:
        """Escape a sentence. Its names are bold, and on a page its numbers keep their units."""
        parts = CODE.split(text)
        parts[::2] = map(self._words, parts[::2])
        parts[1::2] = map(self.name, parts[1::2])
        return "".join(parts)

    def label(self, text: str) -> str:
        """Escape a few words with short names, after the key of the name that they begin with."""
        parts = CODE.split(text)
        key = self.key(parts[1]) if text.startswith("`") and parts[1:] else ""
        parts[::2] = map(self._words, parts[::2])
        parts[1::2] = (f"<b>{escaped(self.names.label(name))}</b>" for name in parts[1::2])
        return key + "".join(parts)

    def name(self, name: str, tag: str = "code") -> str:
        """Return a whole name, in which the words that similar names share recede."""
        if _CALL.search(name):
            return f"<code{self.look('call')}>{escaped(name)}</code>"
        start, own, end = map(escaped, self.names.parts(name))
        if self.is_page and len(name) > _LONGEST_UNBROKEN:
            start, own, end = (_BETWEEN_WORDS.sub("<wbr/>", part) for part in (start, own, end))
        shared = self.look("shared")
        start, end = (part and f"<span{shared}>{part}</span>" for part in (start, end))
        look = self.look("name" if tag == "code" or not self.is_page else "named")
        return f"<{tag}{look}>{start}{own}{end}</{tag}>"

    def key(self, name: str) -> str:
        """Return a square in the colour of a name, if it is one that charts show."""
        if not self.names.has_key(name):
            return ""
        colour, is_dashed = self.names.colour(name), self.names.is_dashed(name)
        if self.is_page:
            look = "key dashed" if is_dashed else "key"
            return f'<i class="{look}" style="--colour:{palette.variable(colour)}"></i>'
        paint = _ink("background", colour)
        if is_dashed:
            paint = f"box-sizing:border-box;border:2px dotted;{_ink('border-color', colour)}"
        return f'<span style="{_STYLES["key"]};{paint}"></span>'

    def unbroken(self, text: str) -> str:
        """Escape a value that must stay on one line; a page has a rule for that."""
        if self.is_page:
            return escaped(text)
        return f'<span style="white-space:nowrap">{escaped(text)}</span>'

    def _words(self, text: str) -> str:
        words = escaped(text)
        return _QUANTITY.sub(r"<data>\g<0></data>", words) if self.is_page else words
