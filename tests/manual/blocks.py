"""The fenced blocks of the manual's pages, and how to run them."""

import ast
import doctest
import re
import shlex
import shutil
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

from foundation_lab import lab
from tests.cli.running import command_line

ROOT = Path(__file__).parents[2]
FENCE = re.compile(
    r"(?:as `(?P<file>[\w./]+\.\w+)`:\n\n)?^ *```(?P<language>\w*)\n(?P<text>.*?)^ *```$"
    r"(?:\n\n!\[[^\n]*\]\((?P<figure>gallery/plots/\w+\.svg)\))?",
    re.DOTALL | re.MULTILINE,
)
COMMAND = re.compile(r"^\$ ((?:.*\\\n)*.*)\n", re.MULTILINE)
SVG_TEXT = re.compile(r"<text[^>]*>(.*?)</text>")
LOOSELY = doctest.ELLIPSIS | doctest.NORMALIZE_WHITESPACE


class Block(NamedTuple):
    """A fenced block.

    `file` is set if the text before it ends with "as `FILE`:". `figure` is set if an image in
    `gallery/plots` follows it; that image is the output of the block's final expression.
    """

    page: str
    number: int
    language: str
    text: str
    file: str | None
    figure: str | None = None

    def __str__(self):
        return f"{self.page}-{self.number}"


def path_of(page):
    """Return the file of a page, such as "guide/explore"."""
    return (ROOT / "docs" / f"{page}.md").resolve()


def blocks_of(page):
    text = path_of(page).read_text(encoding="utf-8")
    return [
        Block(page, number, found["language"], found["text"], found["file"], found["figure"])
        for number, found in enumerate(FENCE.finditer(text), 1)
    ]


def pictures_of(page):
    """Return the files of the pictures that a page's own code makes.

    `pictures/NAME.svg` is the plot of its variable NAME, and `pictures/NAME.png` shows NAME.html.
    """
    text = path_of(page).read_text(encoding="utf-8")
    links = re.findall(r"\]\(((?:docs/)?pictures/.*?)\)", text)
    return [path_of(page).parent / each for each in links]


PAGES = sorted(
    page.relative_to(ROOT / "docs").with_suffix("").as_posix() for page in ROOT.glob("docs/**/*.md")
)
BLOCKS = [block for page in PAGES for block in blocks_of(page)]
RECIPES = sorted(
    {block.page for block in BLOCKS if block.language == "console" or block.figure}
    | {page for page in PAGES if pictures_of(page) or page.startswith("guide/")}
)
"""The guide, and other pages that show a terminal or a picture. Blocks build on each other."""

PATH = tuple(f"guide/{name}" for name in ("model", "explore", "replay", "test", "report"))
"""The pages that a newcomer reads in order. The first saves the model that the others import."""

README = "../README"
"""The front page, whose blocks also run in order."""


@contextmanager
def prepared(page, folder):
    """Put the files that a page reads into a folder, and let its code import them from there."""
    shutil.copytree(ROOT / "notebooks/data", folder / "notebooks/data")
    earlier = blocks_of(PATH[0]) if page in PATH else []
    files = {block.file: block.text for block in [*earlier, *blocks_of(page)] if block.file}
    for name, text in files.items():
        (folder / name).write_text(text, encoding="utf-8")
    modules = [Path(name).stem for name in files if name.endswith(".py")]
    others = {name: sys.modules.pop(name) for name in modules if name in sys.modules}
    sys.path.insert(0, str(folder))
    try:
        yield
    finally:
        sys.path.remove(str(folder))
        for name in modules:
            sys.modules.pop(name, None)
        sys.modules.update(others)


def run_page(page, folder):
    """Run the blocks of a page in order and compare their outputs; return the names they define."""
    names = {"__name__": "docs"}
    with prepared(page, folder):
        for block in blocks_of(page):
            if block.language == "console":
                run_console(block, folder)
            elif block.figure:
                shown = (path_of(page).parent / block.figure).read_text(encoding="utf-8")
                drawn = draw(block, names)
                advice = f"{block.figure} is out of date: run `make outputs PAGES={page}`"
                assert SVG_TEXT.findall(shown) == SVG_TEXT.findall(drawn) != [], advice
            elif block.language in {"python", "pycon"} and not block.file:
                run_python(block, names)
    return names


def outdated_pictures(page, names):
    """Return the plots of a page whose labels are not those that its variables give now."""

    def is_current(picture):
        shown, drawn = picture.read_text(encoding="utf-8"), lab.plot(names[picture.stem]).svg()
        return SVG_TEXT.findall(shown) == SVG_TEXT.findall(drawn) != []

    return [each for each in pictures_of(page) if each.suffix == ".svg" and not is_current(each)]


def is_shown(shown, printed):
    """Return whether an output is as a page shows it; `...` matches any text."""
    return doctest.OutputChecker().check_output(shown, printed, LOOSELY)


def shell_lines(block):
    """Return the commands of an `sh` block, each in one line and without its comment."""
    lines = re.sub(r" *\\\n *", " ", block.text).splitlines()
    return [re.sub(r" +# .*", "", line).strip() for line in lines]


def run_python(block, names):
    """Run a `python` block, or a `pycon` block and compare its output."""
    if block.language == "python":
        exec(compile(block.text, str(block), "exec", dont_inherit=True), names)
        return
    test = doctest.DocTestParser().get_doctest(block.text, {}, str(block), None, None)
    test.globs = names  # not a copy, so that later blocks see the names
    report = []
    runner = doctest.DocTestRunner(verbose=False, optionflags=LOOSELY)
    results = runner.run(test, compileflags=0, out=report.append, clear_globs=False)
    assert results.attempted
    assert not results.failed, "".join(report)


def draw(block, names):
    """Run a `python` block, and return the figure of its final expression as SVG."""
    *statements, last = ast.parse(block.text, str(block)).body
    exec(compile(ast.Module(statements, []), str(block), "exec"), names)
    return eval(compile(ast.Expression(last.value), str(block), "eval"), names).svg()


def run_console(block, folder):
    """Run the commands of a `console` block, and compare their output.

    A command must succeed, unless `echo $?` follows it and shows its exit code.
    """
    _, *parts = COMMAND.split(block.text)
    lines, outputs = parts[::2], parts[1::2]
    code = 0
    for line, shown in zip(lines, outputs, strict=True):
        if line == "echo $?":
            printed, code = f"{code}\n", 0
        else:
            assert code == 0, printed
            code, printed = run_command(line.replace("\\\n", " "), folder)
        assert is_shown(shown, printed), f"run `make outputs`: `{line}` now prints\n{printed}"
    assert code == 0, printed


def run_command(line, folder):
    """Return the exit code of a command, and what it printed to stdout and then to stderr."""
    program, *arguments = shlex.split(line, comments=True)
    if program == "foundation-lab":
        if arguments[0] in {"check", "find", "gate", "sensitivity", "sweep"}:
            arguments += ["--workers", "0"]  # the same results, without the start of processes
        done = command_line(*arguments, folder=folder)
    else:
        start = {"python": [sys.executable], "pytest": [sys.executable, "-m", "pytest"]}[program]
        done = subprocess.run(
            [*start, *arguments], cwd=folder, capture_output=True, text=True, check=False
        )
    return done.returncode, done.stdout + done.stderr
