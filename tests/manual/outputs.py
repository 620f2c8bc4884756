"""Update the outputs and pictures of README.md, the recipes and the plot gallery.

    make outputs
    make outputs PAGES="gallery guide/explore"

An output is shown in excerpts, with a line `...` for what is left out. Each excerpt that is out of
date is replaced by the most similar lines that its command prints now. Read the result in the diff.
"""

import difflib
import doctest
import html
import io
import re
import shutil
import subprocess
import sys
import tempfile
from contextlib import chdir, redirect_stdout
from pathlib import Path

from foundation_lab import lab
from tests.manual.blocks import (
    COMMAND,
    README,
    RECIPES,
    ROOT,
    blocks_of,
    draw,
    is_shown,
    path_of,
    pictures_of,
    prepared,
    run_command,
    run_python,
)

PICTURE = "docs/report.png"
PICTURE_SIZE = "1300,1000"
"""The window, in pixels, that shows a report's answer and the start of its overview."""
GAP = re.compile(r"^(\.\.\.\n)", re.MULTILINE)


def update(page, folder):
    """Run the blocks of a page in its prepared folder, and write their outputs into the page."""
    text = path_of(page).read_text(encoding="utf-8")
    names = {"__name__": "docs"}
    for block in blocks_of(page):
        if block.language == "console":
            text = text.replace(block.text, with_outputs(block.text, folder))
        elif block.language == "pycon":
            text = text.replace(block.text, with_results(block.text, names))
        elif block.figure:
            (path_of(page).parent / block.figure).write_text(draw(block, names), encoding="utf-8")
        elif block.language == "python" and not block.file:
            run_python(block, names)
    for picture in pictures_of(page):
        if picture.suffix == ".svg":
            picture.write_text(lab.plot(names[picture.stem]).svg(), encoding="utf-8")
        else:
            take_picture(folder / f"{picture.stem}.html", picture)
    if page == README:
        report = first_report(folder)
        take_picture(report, ROOT / PICTURE)
        line = re.compile(rf"^!\[.*\]\({PICTURE}\)$", re.MULTILINE)
        text = line.sub(lambda _: picture_line(report), text)
    path_of(page).write_text(text, encoding="utf-8", newline="\n")


def with_outputs(console, folder):
    """Return the text of a `console` block with the current output of each command."""
    text, *parts = COMMAND.split(console)
    code = 0
    for line, shown in zip(parts[::2], parts[1::2], strict=True):
        if line == "echo $?":
            printed = f"{code}\n"
        else:
            code, printed = run_command(line.replace("\\\n", " "), folder)
        text += f"$ {line}\n{excerpts(shown, printed)}"
    return text


def with_results(session, names):
    """Return the text of a `pycon` block with the current output of each statement."""
    text = ""
    for example in doctest.DocTestParser().get_examples(session):
        with redirect_stdout(io.StringIO()) as printed:
            exec(compile(example.source, "docs", "single"), names)
        statement = "\n... ".join(example.source.splitlines())
        output = printed.getvalue().replace("\n\n", "\n")  # a blank line would end it
        text += f">>> {statement}\n{excerpts(example.want, output)}"
    return text


def excerpts(shown, printed):
    """Return the parts of the output `printed` that correspond to those of an earlier one."""
    if is_shown(shown, printed):
        return shown
    lines = [f"{line.rstrip()}\n" for line in printed.splitlines()]
    if not GAP.search(shown):
        return "".join(lines)
    first, *middle, last = GAP.split(shown)
    start = lines[: first.count("\n")]
    end = lines[len(lines) - last.count("\n") :]
    current = [
        part if is_shown(f"...{part}...", printed) else most_similar(part, lines) for part in middle
    ]
    return "".join([*start, *current, *end])


def most_similar(excerpt, lines):
    length = excerpt.count("\n")
    candidates = ["".join(lines[start : start + length]) for start in range(len(lines))]
    return difflib.get_close_matches(excerpt, candidates, n=1, cutoff=0)[0]


def first_report(folder):
    """Run the command that ends the README's installation, and return the report that it writes."""
    installation = next(block for block in blocks_of(README) if block.language == "sh")
    code, printed = run_command(installation.text.splitlines()[-1], folder)
    assert code == 0, printed
    (report,) = folder.glob("runs/*/report.html")
    return report


def picture_line(report):
    """Return the Markdown of the picture, whose alternative text is the report's answer."""
    page = report.read_text(encoding="utf-8")
    answer = re.search(r'<section id="answer".*?<p\b[^>]*>(.*?)</p>', page, re.DOTALL)[1]
    answer = re.sub("<[^>]+>", "", answer)
    return f"![A report that begins: {html.unescape(' '.join(answer.split()))}]({PICTURE})"


def take_picture(report, picture):
    browser = shutil.which("chromium")
    if browser is None:
        raise SystemExit("the picture needs chromium: apt-get install -y chromium")
    options = ["--headless", "--no-sandbox", "--hide-scrollbars", f"--window-size={PICTURE_SIZE}"]
    command = [browser, *options, f"--screenshot={picture}", report.as_uri()]
    subprocess.run(command, check=True, capture_output=True)


if __name__ == "__main__":
    for page in sys.argv[1:] or (README, *RECIPES):
        with tempfile.TemporaryDirectory() as name, chdir(name), prepared(page, Path(name)):
            update(page, Path(name))
