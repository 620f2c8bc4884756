"""Documents as a single HTML page that works offline."""

from __future__ import annotations

import hashlib
from base64 import b64encode
from importlib.resources import files
from typing import TYPE_CHECKING

from foundation_lab.charts.page.graphic import script_of, style_of
from foundation_lab.charts.svg.elements import safe
from foundation_lab.documents import html

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.documents.blocks import Block


def render(title: str, blocks: Sequence[Block], generator: str) -> str:
    """Return a document as a page, which names the `generator` that wrote it."""
    content = html.for_page(blocks, title)
    return page(title, f"<main>{content.html}</main>", generator, content.scripts)


def page(title: str, body: str, generator: str, scripts: tuple[str, ...] = ()) -> str:
    """Return a page whose security policy allows only the script of views, and no requests."""
    script = script_of(scripts)
    digest = b64encode(hashlib.sha256(script.encode()).digest()).decode()
    policy = (
        f"default-src 'none'; script-src 'sha256-{digest}'; style-src 'unsafe-inline'; "
        "img-src data:; base-uri 'none'; form-action 'none'"
    )
    style = (files(__package__) / "page.css").read_text(encoding="utf-8")
    return f"""<!DOCTYPE html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="{policy}">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="generator" content="{generator}">
<title>{safe(title)}</title>
<style>{style_of(scripts)}{style}</style>
</head>
<body class="fl-page">
{body}
<script>{script}</script>
</body>
</html>
"""
