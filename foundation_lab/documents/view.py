"""A view as the output of a notebook, as a picture, and as a page."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from foundation_lab.charts.page.graphic import Graphic
from foundation_lab.charts.svg.elements import safe
from foundation_lab.documents.page import page
from foundation_lab.output.links import LinkedPath
from foundation_lab.output.ownership import VIEW
from foundation_lab.output.pages import write_page
from foundation_lab.output.reservation import expanded, reserved

if TYPE_CHECKING:
    from pathlib import Path


@dataclass(frozen=True, repr=False)
class View(Graphic):
    """An interactive figure. A notebook shows it; `save` writes it as a page.

    Attributes:
        title: What it shows, as plain text.
        body: Its HTML, which is also valid XML and can be read without the script.
        height: The height of its picture in pixels.
        data: What the script needs.
        scripts: The names of further scripts, which run after that of all views.

    Examples:
        >>> from foundation_lab import lab
        >>> from foundation_lab.reporting import views
        >>> view = views.playback(lab.run("first_run", until=1))
        >>> view.page()[:15], view.svg()[:4]
        ('<!DOCTYPE html>', '<svg')
    """

    def save(self, path: str | Path) -> Path:
        """Write the view as one file that works offline, and return its path.

        The ending selects HTML or PDF.

        Raises:
            FileExistsError: The file exists and is not a saved view.
            OSError: The file cannot be written.
            ValueError: The view is only a figure, which the format cannot hold.
        """
        with reserved(path, VIEW) as output:
            write_page(output, self.page)
        return LinkedPath(expanded(path))

    def page(self) -> str:
        """Return the page that `save` writes."""
        figure = f'<section id="view">{self.fragment()}</section>'
        body = f"<main><h1>{safe(self.title)}</h1>{figure}</main>"
        return page(self.title, body, "foundation-lab view", self.scripts)
