"""The manual, the README, the starter project and the notebooks teach the verbs of `lab`."""

import inspect
import json
import re
from functools import cache
from operator import attrgetter
from pathlib import Path

import pytest

import foundation_lab
from docs.site.reference import PACKAGES
from foundation_lab import lab

ROOT = Path(__file__).parents[2]
TEXTS = [
    ROOT / "README.md",
    *(path for path in ROOT.glob("docs/**/*.md") if "reference" not in path.parts[-4:]),
    *ROOT.glob("notebooks/*.ipynb"),
    *ROOT.glob("foundation_lab/cli/starter/*.*"),
]
METHODS = {
    r"\b(Recording|Results)\.load\b": "load",
}
"""The methods that do what a verb does."""


@cache
def other_spellings():
    """Return a pattern for each other public name of a function of `lab`, with that function."""
    verbs = {getattr(lab, name): name for name in lab.__all__}
    patterns = dict(METHODS)
    for package in sorted(set(PACKAGES) - {"lab"}):
        module = attrgetter(package)(foundation_lab)
        for name in getattr(module, "__all__", ()):
            value = getattr(module, name)
            if inspect.isfunction(value) and value in verbs:
                path = re.escape(f"foundation_lab.{package}")
                patterns[rf"\b{package.rpartition('.')[2]}\.{name}\b"] = verbs[value]
                patterns[rf"from {path} import (\([^)]*|.*)\b{name}\b"] = verbs[value]
                if name != verbs[value]:
                    patterns[rf"\b{name}\b"] = verbs[value]
    return patterns


def misspelt(text):
    """Return the other spellings in a text, each with the one to teach."""
    return sorted(
        f"{found[0]}: write lab.{verb}"
        for pattern, verb in other_spellings().items()
        for found in re.finditer(pattern, text)
    )


def text_of(path):
    text = path.read_text(encoding="utf-8")
    if ".ipynb" not in path.suffixes:
        return text
    return "\n".join("".join(cell["source"]) for cell in json.loads(text)["cells"])


def test_texts_teach_only_the_spelling_of_lab():
    found = {str(path.relative_to(ROOT)): misspelt(text_of(path)) for path in TEXTS}
    assert len(found) > 40
    assert {name: spellings for name, spellings in found.items() if spellings} == {}


def test_texts_use_the_words_that_results_print():
    printed = {"caveat": "caution", "inconclusive": "undecided"}
    pages = [path for path in TEXTS if path.suffix == ".md"]
    found = [
        f"{path.name}: write {word!r} for {other!r}"
        for path in pages
        for other, word in printed.items()
        if other in re.sub(r"```.*?```|`.*?`", "", text_of(path).lower(), flags=re.DOTALL)
    ]
    assert found == []


@pytest.mark.parametrize(
    ("text", "verb"),
    [
        ("charts.plot(result)", "plot"),
        ("`write_report`", "report"),
        ("formats.read(path)", "read"),
        ("from foundation_lab.alerting import (\n    AlertRule,\n    backtest,\n)", "backtest"),
    ],
)
def test_other_spelling_is_noticed(text, verb):
    (found,) = misspelt(text)
    assert found.endswith(f"write lab.{verb}")


def test_other_functions_of_the_packages_are_allowed():
    assert misspelt("formats.read_calls(path), charts.throughput(run), lab.plot(run)") == []
