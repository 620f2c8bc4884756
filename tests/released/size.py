"""Check how much the package has grown since the last release.

Run ``python -m tests.released.size``. A line is code if it has a token outside a comment or a
docstring, so deleting explanations gains nothing. Joining lines would, but shows as more syntax
nodes per line.
"""

import ast
import io
import json
import re
import sys
import tokenize
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).parents[2]
FILE = "size.json"

BUDGET = 5_000
"""The lines of code that a release may add without saying so: what one person can still review."""

STATEMENT = re.compile(r"grew by\s+(?:about\s+)?(\d[\d,]*)\s+lines\s+of\s+code")
ROUNDING = 100
"""A stated growth may be rounded to hundreds."""

NOT_CODE = {
    tokenize.COMMENT,
    tokenize.DEDENT,
    tokenize.ENDMARKER,
    tokenize.INDENT,
    tokenize.NEWLINE,
    tokenize.NL,
}


class Size(NamedTuple):
    lines: int
    nodes: int

    def __str__(self):
        return f"{self.lines:,} lines of code, {self.nodes / self.lines:.3f} syntax nodes per line"


def check(root):
    """Return an exit code, and the lines to print."""
    # The first section is unreleased or about to be released, so the second one is the baseline.
    changelog = (root / "CHANGELOG.md").read_text(encoding="utf-8")
    _, newest, previous, *_ = re.split(r"(?m)^## ", changelog)
    version = previous.split()[0]
    before = Size(**json.loads((root / "tests" / "released" / version / FILE).read_bytes()))
    now = size_of_package(root)
    growth = now.lines - before.lines

    lines = [f"{version}: {before}", f"now: {now}", f"growth: {growth:+,} (budget {BUDGET:,})"]
    stated = [int(number.replace(",", "")) for number in STATEMENT.findall(newest)]
    if growth <= BUDGET or any(abs(number - growth) <= ROUNDING for number in stated):
        return 0, lines
    remedy = f'Delete code, or write in CHANGELOG.md: "The package grew by {growth:,} lines of code."'
    return 1, [*lines, remedy]


def save(release):
    (release / FILE).write_text(json.dumps(size_of_package(ROOT)._asdict()) + "\n", encoding="utf-8")


def size_of_package(root):
    paths = (root / "foundation_lab").rglob("*.py")
    sizes = [size_of(path.read_text(encoding="utf-8")) for path in paths]
    return Size(sum(each.lines for each in sizes), sum(each.nodes for each in sizes))


def size_of(source):
    nodes = list(ast.walk(ast.parse(source)))
    docstrings = list(filter(is_docstring, nodes))
    code = set()
    for token in tokenize.generate_tokens(io.StringIO(source).readline):
        if token.type not in NOT_CODE:
            code.update(range(token.start[0], token.end[0] + 1))
    for node in docstrings:
        code.difference_update(range(node.lineno, node.end_lineno + 1))
    return Size(len(code), len(nodes) - 2 * len(docstrings))  # the statement and its string


def is_docstring(node):
    """Return whether a node is a string that stands alone, such as the one below a constant."""
    is_constant = isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)
    return is_constant and isinstance(node.value.value, str)


if __name__ == "__main__":
    code, lines = check(ROOT)
    sys.stdout.write("\n".join(lines) + "\n")
    sys.exit(code)
