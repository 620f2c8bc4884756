"""Selection and reading of the audited files, and of the comments that allow sleeps."""

from __future__ import annotations

import io
import os
import re
import tokenize
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from foundation_lab.sleep_audit.finding import Problem

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from foundation_lab.sleep_audit.wrappers import Place


SKIPPED = {
    "__pycache__", "__pypackages__", "build", "dist", "env", "node_modules", "site-packages",
    "venv",
}  # fmt: skip
"""Folders without handwritten code; hidden folders are skipped, too."""

LARGEST = 4_000_000
"""Largest size of an audited file in bytes; larger ones are generated."""


def read_all(paths: Iterable[str | Path]) -> tuple[dict[str, str], list[Problem]]:
    """Return the texts of the Python files at and below the paths, and the unreadable files.

    Raises:
        FileNotFoundError: A path does not exist.
    """
    texts, problems = {}, []
    for file in _python_files([Path(path) for path in paths]):
        name = file.as_posix().encode("utf-8", "backslashreplace").decode()
        try:
            texts[name] = _read(file)
        except (ValueError, OSError) as error:
            problems.append(Problem(name, 0, f"not audited: {error}"))
    return texts, problems


def _python_files(paths: list[Path]) -> list[Path]:
    """Return each file once, under its own name rather than that of a link, sorted."""
    found: dict[str, Path] = {}
    files = [file for path in paths for file in sorted(_below(path))]
    for file in sorted(files, key=os.path.islink):  # links last
        found.setdefault(os.path.realpath(file), file)
    return sorted(found.values())


def _read(path: Path) -> str:
    if not path.is_file():
        raise ValueError("not a regular file")
    size = path.stat().st_size
    if size > LARGEST:
        raise ValueError(f"{size:,} bytes are more than the limit of {LARGEST:,}")
    raw = path.read_bytes()
    if b"\0" in raw:
        raise ValueError("binary: it contains null bytes")
    try:
        encoding, _ = tokenize.detect_encoding(io.BytesIO(raw).readline)
        return raw.decode(encoding)
    except (SyntaxError, LookupError) as error:
        raise ValueError(f"undecodable: {error}") from error


def _below(path: Path) -> Iterator[Path]:
    if not path.exists():
        raise FileNotFoundError(f"{path}: no such file or folder")
    if not path.is_dir():
        yield path
    for folder, folders, files in os.walk(path):  # follows no links, which could form a cycle
        folders[:] = sorted(each for each in folders if not _is_skipped(Path(folder, each)))
        for name in files:
            if name.endswith((".py", ".pyw")):
                yield Path(folder, name)


def _is_skipped(folder: Path) -> bool:
    return (
        folder.name in SKIPPED
        or folder.name.startswith(".")
        or folder.name.endswith((".egg-info", ".dist-info"))
        or (folder / "pyvenv.cfg").exists()
    )


ALLOW = re.compile(
    r"#\s*lab:\s*allow[-_ ]sleeps?(?P<file>-in-file)?\b[\s:,–—-]*(?P<reason>.*)", re.IGNORECASE
)


class Allowance(NamedTuple):
    """A comment that allows sleeps: its line, and its reason, which may be empty."""

    line: int
    reason: str


WHOLE_FILE = 0
"""The key of an allowance for a whole file, in place of a line."""


def allowances(text: str) -> dict[int, Allowance]:
    """Return the comments that allow sleeps, by the line that they apply to."""
    if not re.search(r"allow[-_ ]sleep", text, re.IGNORECASE):
        return {}
    lines = text.split("\n")
    found = {}
    try:
        for token in tokenize.generate_tokens(io.StringIO(text).readline):
            match = ALLOW.search(token.string) if token.type == tokenize.COMMENT else None
            if match is not None:
                line = token.start[0]
                alone = not lines[line - 1][: token.start[1]].strip()
                about = _next_code(lines, line) if alone else line
                about = WHOLE_FILE if match["file"] else about
                found[about] = Allowance(line, match["reason"].strip())
    except (tokenize.TokenError, SyntaxError):  # rare: nearly all valid code can be tokenized
        return found
    return found


def lines_that_allow(place: Place) -> list[int]:
    """Return where a comment allows a sleep: its statement, the heads of functions, the file."""
    node, statement = place.site.node, place.statement
    lines = [*range(node.lineno, (node.end_lineno or 0) + 1)]
    for each in (statement, *place.module.functions_around(node)):
        first = min(part.lineno for part in (each, *getattr(each, "decorator_list", ())))
        body = getattr(each, "body", None)
        end = max(body[0].lineno - 1, each.lineno) if body else each.end_lineno or first
        lines += range(first, end + 1)
    return [*lines, WHOLE_FILE]


def _next_code(lines: list[str], line: int) -> int:
    """Return the line of the code right below a comment, or `line` if there is a gap."""
    for number in range(line, len(lines)):
        text = lines[number].strip()
        if not text:
            return line
        if not text.startswith("#"):
            return number + 1
    return line
