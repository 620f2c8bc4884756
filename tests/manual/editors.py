"""Check the examples of README.md and the manual with Pyright, the type checker of most editors.

`make pyright` runs this module. It also checks `typed_usage.py`, and the result of each analysis.
"""

import doctest
import inspect
import json
import shutil
import subprocess
import sys
from importlib.metadata import distribution
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import get_overloads

from foundation_lab import analytics
from tests.manual.blocks import PAGES, README, RECIPES, blocks_of

LEFT_OUT = {
    "agent_frameworks": "it would check the types of large frameworks, and not ours",
    "app.py": "it uses only Flask, which is not installed",
    "dashboard.py": "it needs Streamlit, which is not installed",
    "extending": "its blocks are excerpts of our source, and not programs",
}
"""The pages and files that are not checked, each with the reason."""

SETTINGS = {
    "reportUnusedExpression": False,  # the last expression of a cell is what it shows
    "reportUnnecessaryTypeIgnoreComment": True,  # such a comment marks a line that must be rejected
}

INPUTS = """
from typing import Any, assert_type
import pandas as pd
import polars as pl
from foundation_lab import Recording, analytics

def results(run: Recording, polars: pl.DataFrame, pandas: pd.DataFrame, other: Any):
"""


def main():
    programs = {
        "typed_usage.py": Path(__file__).with_name("typed_usage.py").read_text(encoding="utf-8"),
        "analyses.py": INPUTS + "".join(f"    {line}\n" for line in assertions_on_analyses()),
    }
    for page in [README, *PAGES]:
        if page not in LEFT_OUT:
            programs |= programs_of(page)
    complaints = complaints_about(programs)
    sys.stdout.writelines(complaints)
    sys.stdout.write(f"Pyright has {len(complaints)} complaints about {len(programs)} programs.\n")
    return 1 if complaints else 0


def programs_of(page):
    """Return the Python code of a page by file name; blocks that build on each other share one."""
    programs, name = {}, None
    for block in blocks_of(page):
        if block.language not in {"python", "pycon"} or block.file in LEFT_OUT:
            continue
        if block.file:
            programs[block.file] = block.text
            continue
        stands_alone = page not in {README, *RECIPES} and "import " in block.text
        if name is None or stands_alone:
            name = f"{block}.py".removeprefix("../").replace("/", "-")
        programs[name] = programs.get(name, "") + code_of(block)
    return programs


def code_of(block):
    """Return the code of a block, without outputs and the examples of mistakes."""
    if block.language == "python":
        return block.text
    examples = doctest.DocTestParser().get_examples(block.text)
    return "".join(example.source for example in examples if not example.exc_msg)


def assertions_on_analyses():
    """Yield lines that state which library's frame each analysis returns for each input."""
    for name in analytics.__all__:
        function = getattr(analytics, name)
        if not inspect.isfunction(function) or get_overloads(function):
            continue  # typed_usage.py checks the overloads
        signature = inspect.signature(function)
        if signature.return_annotation not in {"Frame", "pl.DataFrame", "Any"}:
            continue
        _, *others = signature.parameters.values()
        needed = "".join(f", {each.name}=other" for each in others if is_required(each))
        results = {"run": "pl"}
        if signature.return_annotation == "Frame":
            results |= {"polars": "pl", "pandas": "pd"}
        for given, library in results.items():
            yield f"assert_type(analytics.{name}({given}{needed}), {library}.DataFrame)"


def is_required(parameter):
    is_starred = parameter.kind in {parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD}
    return parameter.default is parameter.empty and not is_starred


def complaints_about(programs):
    """Return Pyright's errors and warnings, each with its line of code."""
    node = shutil.which("node") or sys.exit("Pyright needs Node.js; please install it.")
    # The package's own command may download Node.js, and asks the network for newer versions.
    pyright = distribution("pyright").locate_file("pyright/dist/index.js")
    command = [node, pyright, "--outputjson", "--pythonpath", sys.executable]
    with TemporaryDirectory() as folder:
        for name, text in (programs | {"pyrightconfig.json": json.dumps(SETTINGS)}).items():
            Path(folder, name).write_text(text, encoding="utf-8")
        done = subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, check=False)
    report = json.loads(done.stdout)
    assert report["summary"]["filesAnalyzed"] == len(programs)
    complaints = []
    for found in report["generalDiagnostics"]:
        name = Path(found["file"]).name
        line = programs[name].split("\n")[found["range"]["start"]["line"]]
        complaints.append(f"{name}: {line.strip()}\n  {found['message']}\n")
    return complaints


if __name__ == "__main__":
    sys.exit(main())
