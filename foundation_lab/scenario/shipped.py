"""Finds scenarios by name, and the scenarios and notebooks that come with the package."""

from __future__ import annotations

import re
from contextlib import suppress
from json import detect_encoding
from pathlib import Path
from typing import Literal

from foundation_lab.errors import InvalidFile, nearest
from foundation_lab.output.reservation import expanded
from foundation_lab.scenario.yaml.diagnostics import Place, Problem

_PACKAGE = Path(__file__).parents[1]
_SUFFIXES = (".yaml", ".yml")
_SECTIONS = ("horizon", "services", "workloads", "agents")
_OF_LOGS = (".csv", ".tsv", ".jsonl", ".ndjson", ".log")
"""The suffixes of texts that are never scenarios, although a log of one line is valid YAML."""


def shipped(kind: Literal["notebooks", "scenarios"]) -> Path:
    """Return the folder of the scenarios or notebooks that come with the package.

    An installed package contains a copy of the folder; in a checkout it is beside the package.
    """
    copied = _PACKAGE / "shipped" / kind
    return copied if copied.is_dir() else _PACKAGE.parent / kind


def scenario_file(given: str | Path) -> Path:
    """Return the path of a scenario file, given as a path or a name.

    In a path, ``~`` is expanded. A name without folder or suffix, such as ``first_run``, refers to
    the first of these files that exists: ``first_run``, ``first_run.yaml`` and
    ``scenarios/first_run.yaml`` in the current folder, and the scenario of that name that comes
    with the package.

    Raises:
        InvalidFile: There is no such file; the message suggests similar names.
    """
    path = expanded(given)
    if path.exists() and not path.is_dir():
        return path
    name = path.stem
    is_name = str(path) == name
    if is_name and (found := next(filter(Path.exists, _candidates(name)), None)):
        return found
    if is_name and name in shipped_functions():
        raise InvalidFile(
            f"{name} is a model function, not a scenario file. Run it with lab.run({name!r})."
        )
    known = sorted({*_by_name(), *shipped_functions()})
    near = nearest(name, known) if is_name else [name] if name in known else []
    if path.exists() or not (is_name or near):
        return path  # reading it raises a more specific error
    hint = f"did you mean {' or '.join(map(repr, near))}?" if near else ""
    names = () if near else tuple(known)
    raise InvalidFile(
        Problem.at(Place(str(path)), "No such file or bundled scenario", hint, known=names)
    )


def shipped_function(given: str | Path) -> str | None:
    """Return the place of the model function that comes with the package under a name, if any.

    A scenario or a folder of that name takes precedence.
    """
    name = str(given)
    file = shipped("scenarios") / f"{name}.py"
    if not (name.isidentifier() and file.is_file()):
        return None
    is_taken = Path(name).exists() or any(map(Path.exists, _candidates(name)))
    return None if is_taken else f"{file}:{name}"


def shipped_functions() -> dict[str, Path]:
    """Return the files of the model functions that come with the package, by name."""
    return {file.stem: file for file in sorted(shipped("scenarios").glob("*.py"))}


def listed_files() -> dict[str, Path]:
    """Return the file for each name in the ``scenarios`` folders: the user's and the package's."""
    files = shipped_functions() | _by_name()
    names = {file.stem for folder in _folders()[1:] for file in folder.glob("*")}
    return {name: file for name, file in files.items() if name in names and "." not in name}


def is_scenario_file(given: str | Path) -> bool:
    """Return whether a path or a name refers to YAML, or a mapping with a scenario's keys."""
    from foundation_lab.scenario.yaml.document import read_yaml  # noqa: PLC0415  (slow)

    with suppress(InvalidFile):
        file = scenario_file(given)
        if file.suffix in _SUFFIXES:
            return True
        # Look before parsing, which can take seconds for a log.
        return mentions_sections(file) and any(key in read_yaml(file).data for key in _SECTIONS)
    return False


def is_log(given: str | Path) -> bool:
    """Return whether a path that could also name a model refers to files for `lab.read`."""
    from foundation_lab.recording.inputs.opening import holds_logs  # noqa: PLC0415  (slow to load)

    return holds_logs(expanded(given)) and not is_scenario_file(given)


def mentions_sections(file: Path) -> bool:
    """Return whether a file has a key of a scenario anywhere, even if its syntax is broken."""
    from foundation_lab.scenario.yaml.document import MAX_BYTES  # noqa: PLC0415  (slow)

    if not file.is_file() or file.suffix.lower() in _OF_LOGS:
        return False
    with file.open("rb") as stream:
        head = stream.read(MAX_BYTES)
    text = head.decode(detect_encoding(head), errors="replace")
    return re.search(rf"""\b({"|".join(_SECTIONS)})["']?\s*:""", text) is not None


def _candidates(name: str) -> list[Path]:
    """Return the files that a name may stand for.

    No folder is listed here: a sweep repeats its runs when a folder that they listed changes.
    """
    return [folder / f"{name}{suffix}" for folder in _folders() for suffix in _SUFFIXES]


def _folders() -> list[Path]:
    """Return the folders in which a name is looked up; the first takes precedence."""
    return [Path(), Path("scenarios"), shipped("scenarios")]


def _by_name() -> dict[str, Path]:
    """Return the scenario files that can be given by name."""
    found: dict[str, Path] = {}
    for folder in reversed(_folders()):
        for suffix in reversed(_SUFFIXES):
            found |= {file.stem: file for file in sorted(folder.glob(f"*{suffix}"))}
    return found
