"""Run the notebooks and export each one, with its outputs, as a Markdown page.

    python docs/notebook_pages.py [NOTEBOOK ...]

The pages are written to ``notebooks/with_outputs``, so that they can be read on a code host or in
an editor. Charts and views become SVG files, summaries and results become plain HTML, and all other
outputs become text. By default, all notebooks are run.
"""

import base64
import hashlib
import html
import json
import os
import re
import shutil
import sys
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory

import nbformat
from bs4 import BeautifulSoup
from nbclient import NotebookClient
from nbformat import NotebookNode

NOTEBOOKS = Path(__file__).parents[1] / "notebooks"
PAGES = NOTEBOOKS / "with_outputs"
SVG, HTML = "image/svg+xml", "text/html"
FIGURE = "application/vnd.plotly.v1+json"
WIDGET = "application/vnd.jupyter.widget-view+json"
VARIABLES = {
    "FOUNDATION_LAB_PICTURES": "1",
    # A notebook shows all columns of a frame, but its text has only eight by default.
    "POLARS_FMT_MAX_COLS": "-1",
    "POLARS_TABLE_WIDTH": "200",
    "POLARS_FMT_TABLE_HIDE_COLUMN_DATA_TYPES": "1",
    "POLARS_FMT_TABLE_HIDE_DATAFRAME_SHAPE_INFORMATION": "1",
}
CELL_SECONDS = 300
"""The time limit of a cell, far above what one needs on a busy machine."""

_COLOURS = re.compile(r"\x1b\[[\d;]*m")
_LOCAL_FOLDERS = re.compile(
    "|".join(re.escape(each) for each in (sys.prefix, sys.base_prefix, str(NOTEBOOKS.parent)))
)
"""Folders that appear in tracebacks, and differ between machines."""
_NOTEBOOK_LINK = re.compile(r"\]\((\w+)\.ipynb\)")
"""A link to another notebook, which on a page should lead to that notebook's page."""
_PICTURE = re.compile(r'<div class="fl-view"><img alt="(.*?)".*?base64,(.*?)">')
"""A chart that stands between tables, as in an overview or the view of a sweep."""
_NO_TEXT = re.compile(r"<[\w.]+ (object|at 0x\w+)>")
"""What Python prints for an object that has only a form in HTML."""


def main(names: list[str]) -> None:
    """Write the pages of the named notebooks, or of all."""
    os.environ.update(VARIABLES)
    PAGES.mkdir(exist_ok=True)
    for path in map(Path, names) if names else sorted(NOTEBOOKS.glob("*.ipynb")):
        notebook = nbformat.read(path, as_version=4)
        with TemporaryDirectory() as folder:  # for the reports that notebooks write
            shutil.copytree(NOTEBOOKS / "data", Path(folder, "data"))
            place = {"metadata": {"path": folder}}
            client_for(notebook, timeout=CELL_SECONDS, resources=place).execute()
        write_page(path.stem, notebook)
        print(PAGES / f"{path.stem}.md")
    (PAGES / "README.md").write_text(index(), encoding="utf-8", newline="\n")


def client_for(notebook: NotebookNode, **options: object) -> NotebookClient:
    """Return a client that runs all cells, and leaves the outputs of a widget in its cell.

    By default, nbclient sends such outputs back to the kernel, and can then miss the end of the
    cell and hang. So cells with sliders have the tag ``skip-execution``, for users of nbconvert.
    """
    client = NotebookClient(notebook, skip_cells_with_tag="", **options)
    client.comm_open_handlers.clear()
    return client


def write_page(name: str, notebook: NotebookNode) -> None:
    """Replace the page of an executed notebook and its pictures."""
    shutil.rmtree(PAGES / name, ignore_errors=True)
    for path, text in files(name, notebook).items():
        (PAGES / path).parent.mkdir(exist_ok=True)
        (PAGES / path).write_text(text, encoding="utf-8", newline="\n")


def files(name: str, notebook: NotebookNode) -> dict[str, str]:
    """Return the page of an executed notebook and its pictures, by their relative paths."""
    parts, pictures = [stamp(notebook)], {}
    for cell in notebook.cells:
        if cell.cell_type != "code":
            text = cell.source.replace(f"\n\n{link_to_page(name)}", "")
            parts.append(_NOTEBOOK_LINK.sub(r"](\1.md)", text))
            continue
        parts.append(_fenced(cell.source, "python"))
        for kind, content, title in _outputs(cell):
            if kind == SVG:
                number = len(pictures) + 1
                pictures[f"{name}/{number}.svg"] = content
                parts.append(f"![{title}]({name}/{number}.svg)")
            elif kind == HTML:
                parts.append(_without_styles(content))
            else:
                parts.append(_fenced(content, "text"))
    return {f"{name}.md": "\n\n".join(filter(None, parts)) + "\n", **pictures}


def link_to_page(name: str) -> str:
    """Return the paragraph with which a notebook points to its page."""
    return f"*You can also [read this notebook with its outputs](with_outputs/{name}.md).*"


def stamp(notebook: NotebookNode) -> str:
    """Return the first line of a page, which changes with the source of any cell."""
    sources = json.dumps([(cell.cell_type, cell.source) for cell in notebook.cells])
    digest = hashlib.sha256(sources.encode()).hexdigest()[:16]
    return f"<!-- Written by `make notebook-pages` from the cells with the digest {digest}. -->"


def index() -> str:
    """Return the list of the pages."""
    lines = [
        "# Example notebooks",
        "",
        "These pages show the notebooks with their outputs, with plots as static images.",
        "To explore them interactively, run `jupyter lab notebooks`.",
        "",
    ]
    for path in sorted(NOTEBOOKS.glob("*.ipynb")):
        heading = nbformat.read(path, as_version=4).cells[0].source.splitlines()[0]
        lines.append(f"1. [{heading.removeprefix('# ')}]({path.stem}.md)")
    return "\n".join(lines) + "\n"


def _outputs(cell: NotebookNode) -> Iterator[tuple[str, str, str]]:
    """Yield the type and the content of each output of a cell, and the title of a picture."""
    for output in cell.outputs:
        data = output.get("data", {})
        text = _COLOURS.sub("", output.get("text") or data.get("text/plain", "")).rstrip()
        if SVG in data:
            yield SVG, data[SVG], _alternative_text(data)
        elif not text or WIDGET in data or _NO_TEXT.fullmatch(text):
            continue
        elif HTML in data and not _is_better_as_text(data[HTML]):
            yield from _around_pictures(data[HTML])
        else:
            yield "text/plain", _LOCAL_FOLDERS.sub("…", text), ""


def _around_pictures(markup: str) -> Iterator[tuple[str, str, str]]:
    """Yield the parts of some HTML, with each of its charts as a picture."""
    while picture := _PICTURE.search(markup):
        yield HTML, markup[: picture.start()], ""
        yield SVG, base64.b64decode(picture[2]).decode(), html.unescape(picture[1])
        markup = markup[picture.end() :]
    yield HTML, markup, ""


def _alternative_text(data: NotebookNode) -> str:
    """Return the title of a figure or a view, as one line of Markdown."""
    if FIGURE in data:
        markup = data[FIGURE]["layout"]["title"]["text"]
        title = html.unescape(re.sub("<.*?>", " ", markup))
    else:
        title = data["text/plain"]
    return re.sub(r"[][\\]", r"\\\g<0>", " ".join(title.split()))


def _is_better_as_text(markup: str) -> bool:
    """Return whether an output is a plain frame, or has text that is aligned by spaces."""
    return 'class="dataframe"' in markup or "<pre" in markup


def _without_styles(markup: str) -> str:
    """Return the text and the tables of an output as a quotation; code hosts remove all styles."""
    output = BeautifulSoup(markup, "html.parser")
    for unwanted in output.select("details, iframe, img, script, style, svg, span:empty"):
        unwanted.extract()
    for figure in output.select('[style*="display:flex"] > div'):
        label, value, reference = (line.text for line in figure.find_all(recursive=False))
        separator = " · " if figure.find_next_sibling() else ""
        figure.replace_with(f"{label}: {value}{reference and f' ({reference})'}{separator}")
    for span in output.select("span"):
        span.unwrap()
    for element in output.find_all():
        element.attrs.clear()
    content = " ".join(str(output).split())
    return f"<blockquote>{content}</blockquote>" if output.text.strip() else ""


def _fenced(text: str, language: str) -> str:
    """Return a code block with a fence that is longer than any in the text."""
    fence = "`" * max([3, *(len(ticks) + 1 for ticks in re.findall("`+", text))])
    return f"{fence}{language}\n{text}\n{fence}"


if __name__ == "__main__":
    main(sys.argv[1:])
