"""Helpers that audit test suites given as text, without running them."""

from __future__ import annotations

from contextlib import chdir
from pathlib import Path
from tempfile import TemporaryDirectory
from textwrap import dedent
from typing import TYPE_CHECKING

from foundation_lab.sleep_audit import Audit, audit

if TYPE_CHECKING:
    from foundation_lab.sleep_audit import Finding


def audit_text(text: str, name: str = "test_it.py") -> Audit:
    """Return the audit of a file with this text and name."""
    with TemporaryDirectory() as folder, chdir(folder):
        Path(name).write_text(text, encoding="utf-8", newline="")
        return audit([name])


def findings(code: str) -> tuple[Finding, ...]:
    """Return the findings in source code."""
    return audit_text(dedent(code)).findings


def only(code: str) -> Finding:
    """Return the only finding in source code."""
    (found,) = findings(code)
    return found


def suite(folder: Path, **files: str) -> Path:
    """Write files to a folder; keywords are their paths, with ``__`` for each slash."""
    for name, code in files.items():
        package, is_package, _ = name.partition("____init__")
        file = f"{package}__init" if is_package else name
        path = folder / f"{file.replace('__', '/').replace('/init', '/__init__')}.py"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(dedent(code), encoding="utf-8")
    return folder
