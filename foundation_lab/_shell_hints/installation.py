"""Commands for messages, which work in the environment of the running Python, active or not.

A command that installs an extra names the packages of the extra, never foundation-lab: the
installer would look that name up in a package index, where it may belong to another project.
"""

from __future__ import annotations

import re
import shutil
import sys
from contextlib import suppress
from importlib.util import find_spec
from pathlib import Path

from foundation_lab._shell_hints.shell import command_line, in_notebook

_PROJECT = "foundation-lab"
_PYPROJECT = Path(__file__).parents[2] / "pyproject.toml"
"""Exists if the package runs from a clone."""

_NAME = re.compile(r"[\w.-]+")
_EXTRA = re.compile(r"""extra == ['"]([\w.-]+)['"]""")


def missing(package: str, extra: str | None = None, *, alone: bool = False) -> str:
    """Return the text that names a missing package and ends with the command that installs it.

    Args:
        package: The name under which the package is installed.
        extra: The extra that contains it; ``None`` if every installation should have it.
        alone: Whether to leave out the other packages of the extra.
    """
    if extra is None:
        return f"the package {package!r}, which is not installed; {how_to_install(package)}"
    requirements = _requirements(extra)
    if alone:
        requirements = [each for each in requirements if _NAME.findall(each)[0] == package]
    advice = how_to_install(*requirements or [package])
    return f"the package {package!r} (extra {extra!r}), which is not installed; {advice}"


def how_to_install(*requirements: str) -> str:
    """Return ``run:`` and the command that installs requirements such as ``psutil>=6``."""
    python = sys.executable or "python"  # empty in an embedded interpreter
    with_pip = command_line(python, "-m", "pip", "install", *requirements)
    if find_spec("pip") is not None:
        command = with_pip
    elif shutil.which("uv") is None and find_spec("ensurepip") is not None:
        # Windows PowerShell lacks &&; the cells of a notebook use cmd.exe.
        then = "\n" if sys.platform == "win32" and not in_notebook() else " && "
        command = command_line(python, "-m", "ensurepip") + then + with_pip
    else:
        command = command_line("uv", "pip", "install", "--python", python, *requirements)
    # `%pip` would fail in a kernel without pip.
    return f"run in a cell: !{command}" if in_notebook() else f"run: {command}"


def program(name: str) -> str:
    """Return the name of a program of this environment, or its path if the name finds another.

    An environment need not be active, and uv and pipx put only foundation-lab on the PATH.
    """
    import sysconfig  # noqa: PLC0415  (rarely needed)

    own = shutil.which(name, path=sysconfig.get_path("scripts"))
    found = shutil.which(name)
    if own is None or (found is not None and Path(own).samefile(found)):
        return name
    return command_line(own)


def _requirements(extra: str) -> list[str]:
    """Return the requirements of an extra, or nothing if the package has no metadata."""
    import tomllib  # noqa: PLC0415  (rarely needed)
    from importlib import metadata  # noqa: PLC0415  (slow, and rarely needed)

    # The metadata of an editable installation does not follow `git pull`.
    with suppress(OSError, ValueError, KeyError):
        project = tomllib.loads(_PYPROJECT.read_text(encoding="utf-8"))["project"]
        if project["name"] == _PROJECT:
            return list(project["optional-dependencies"][extra])
    try:
        lines = metadata.requires(_PROJECT) or []
    except metadata.PackageNotFoundError:
        return []
    parts = (line.partition(";") for line in lines)
    return [wanted.strip() for wanted, _, marker in parts if extra in _EXTRA.findall(marker)]
