"""The files of each release, in a folder named after its version or its commit."""

from __future__ import annotations

from pathlib import Path

RELEASES = sorted(path.parent for path in Path(__file__).parent.glob("*/interface.json.gz"))
"""Folders of the releases."""


def parts(pattern: str) -> list[Path]:
    """Return the files of all releases that match a pattern such as ``programs/*.py``."""
    return [path for release in RELEASES for path in sorted(release.glob(pattern))]


def name(path: Path) -> str:
    """Return the release and the name of a file as the id of a test."""
    return f"{path.relative_to(Path(__file__).parent).parts[0]}-{path.stem}"
