"""``foundation-lab new``."""

from __future__ import annotations

import os
import re
from pathlib import Path
from typing import Annotated

import typer

from foundation_lab._shell_hints.installation import program
from foundation_lab._shell_hints.shell import quoted
from foundation_lab.cli.app import app, examples, refuse, show
from foundation_lab.cli.output_files import created

_STARTER = Path(__file__).with_name("starter")
"""The files of a new project, with NAME in place of its name."""


_SETTINGS = "pytest.ini"
_OTHER_SETTINGS = (".pytest.ini", "pytest.toml", "pyproject.toml", "tox.ini", "setup.cfg")
"""The files in which a folder may have settings for pytest already; ours would hide them."""


@app.command(epilog=examples("new checkout"))
def new(
    folder: Annotated[
        Path, typer.Argument(metavar="NAME", help="Name of the new scenario and its directory.")
    ],
) -> None:
    """Create a starter project with a scenario, notebook and test."""
    from foundation_lab.output.reservation import expanded, require_valid_name

    folder = expanded(folder)
    require_valid_name(folder)
    name = folder.resolve().name
    if not (re.fullmatch(r"[^_-].{0,79}", name) and name.replace("-", "_").isidentifier()):
        refuse(
            f"Invalid scenario name {name!r}. Use up to 80 letters, digits, underscores and "
            "hyphens, as in my_shop."
        )
    if folder.exists() and not folder.is_dir():
        refuse(f"{folder} is a file. Choose another name.")
    files = {
        folder / each.name.removesuffix(".txt").replace("NAME", name): each
        for each in sorted(_STARTER.glob("*NAME*"))
    }
    for path in files:
        if path.exists() or path.is_symlink():
            refuse(f"{path} already exists, so nothing was written. Choose another name.")
    contents = {
        path: original.read_bytes().replace(b"NAME", name.encode())
        for path, original in files.items()
    }
    if not any(os.path.lexists(folder / each) for each in (_SETTINGS, *_OTHER_SETTINGS)):
        contents[folder / _SETTINGS] = (_STARTER / f"{_SETTINGS}.txt").read_bytes()
    for path in _created_together(folder, contents):
        show(path)
    notebook, scenario, test = map(quoted, files)
    show(f"\nRun it:   {program('foundation-lab')} run {scenario}")
    show(f"Test it:  {program('pytest')} {test}")
    show(f"Next:     {program('jupyter')} lab {notebook}")


def _created_together(folder: Path, contents: dict[Path, bytes]) -> list[Path]:
    """Write new files and return them. After an error none is left, so the name stays free."""
    from foundation_lab.output.scratch import disk_named

    written = []
    try:
        with disk_named(folder):
            folder.mkdir(parents=True, exist_ok=True)
            for path, content in contents.items():
                if created(path, content):
                    written.append(path)
    except BaseException:
        for path in written:
            path.unlink()
        raise
    return written
