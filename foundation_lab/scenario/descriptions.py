"""Reads the descriptions of the models that can be run by name, without running any code."""

from __future__ import annotations

import ast
from contextlib import suppress
from typing import TYPE_CHECKING

from foundation_lab.errors import InvalidFile
from foundation_lab.scenario.shipped import listed_files
from foundation_lab.scenario.yaml.document import read_yaml

if TYPE_CHECKING:
    from pathlib import Path


def descriptions() -> dict[str, str]:
    """Return the descriptions by name, leaving out files that are unreadable or have none."""
    found = {}
    for name, file in sorted(listed_files().items()):
        with suppress(InvalidFile):
            found[name] = description_in(file)
    return {name: text for name, text in found.items() if text}


def description_in(file: Path) -> str:
    """Return a scenario's description, or a Python file's docstring, on one line."""
    if file.suffix == ".py":
        text: object = ast.get_docstring(ast.parse(file.read_bytes()))
    else:
        text = read_yaml(file).data.get("description")
    return " ".join(str(text or "").split())
