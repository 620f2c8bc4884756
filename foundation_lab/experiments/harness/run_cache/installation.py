"""Digests of the installed code."""

from __future__ import annotations

import hashlib
import os
import sys
from functools import cache
from pathlib import Path

from foundation_lab._user_code.own_code import FOLDERS_OF_PACKAGES, PRODUCT_FOLDER


@cache
def product_digest() -> str:
    """Return a digest of foundation-lab's source; its version number stays the same for long.

    The compiled core is left out, because it gives the same results as the Python source.
    """
    digest = hashlib.sha256()
    names = (file.relative_to(PRODUCT_FOLDER).as_posix() for file in PRODUCT_FOLDER.rglob("*.py"))
    for name in sorted(names):
        source = (PRODUCT_FOLDER / name).read_bytes()
        digest.update(name.encode())
        digest.update(source.replace(b"\r\n", b"\n"))
    return digest.hexdigest()


def packages_digest() -> str:
    """Return a digest of all installed packages, from the lists of files that installers keep."""
    folders = {Path(entry) for entry in sys.path if Path(entry).name in FOLDERS_OF_PACKAGES}
    packages = [package for folder in folders for package in folder.glob("*.*-info")]
    digest = hashlib.sha256()
    for package in sorted(packages, key=lambda each: (each.name, each)):
        digest.update(os.fsencode(package.name))
        record = package / "RECORD"
        if record.is_file():
            digest.update(record.read_bytes())
    return digest.hexdigest()
