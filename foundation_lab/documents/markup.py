"""HTML fragments without scripts or colours, so that they follow any notebook's theme."""

from __future__ import annotations

import html
from typing import Final

from foundation_lab.prose import CODE
from foundation_lab.units.formatting import printable

_SOFT: Final = "opacity:0.75;font-size:90%"


def escaped(text: str) -> str:
    """Escape arbitrary text for HTML."""
    return html.escape(printable(text))


def inline(sentence: str) -> str:
    """Convert a sentence to HTML, rendering names in backticks as code."""
    return CODE.sub(r"<code>\1</code>", escaped(sentence))


def paragraph(sentence: str) -> str:
    """Return a paragraph, or an empty string for empty input."""
    return sentence and f'<div style="max-width:60em">{inline(sentence)}</div>'


def small_print(sentence: str) -> str:
    """Return a footer or remark in small print, or an empty string for empty input."""
    return sentence and f'<div style="{_SOFT}">{inline(sentence)}</div>'


def folded(heading: str, content: str) -> str:
    """Return a collapsible block with a sentence as its heading."""
    style = f"{_SOFT};cursor:pointer;margin-top:6px"
    return f'<details><summary style="{style}">{inline(heading)}</summary>{content}</details>'


def cell(*parts: str) -> str:
    """Wrap HTML as notebook output, with MathJax disabled so that dollar signs stay literal."""
    return f'<div class="tex2jax_ignore mathjax_ignore">{"".join(parts)}</div>'
