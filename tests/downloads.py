"""Downloads from package indexes; a test whose download fails is skipped with the reason."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from pathlib import Path

PATIENCE = 90.0
"""Timeout of a download in real seconds."""

BACKENDS = ("setuptools", "setuptools-scm", "hatchling", "hatch-vcs")
"""The build backends of the distributions whose sources are downloaded."""


def sources(distribution: str, folder: Path, backends: Path) -> Path:
    """Download the sources of a distribution, such as ``simpy==4.1.2``; return the archive.

    pip reads their metadata with the build backends in the folder `backends`. By default it would
    install them for each distribution, which takes most of the time of a download.
    """
    options = ("--no-deps", "--no-binary", ":all:", "--no-build-isolation", "--dest", folder)
    pip("download", distribution, *options, PYTHONPATH=str(backends))
    (archive,) = folder.glob("*.tar.gz")
    return archive


def pip(*arguments: str | Path, **variables: str) -> None:
    """Run pip with additional environment variables; skip the test if it fails."""
    command = ["pip", *map(str, arguments), "--retries", "1", "--timeout", "15"]
    _download([sys.executable, "-m", *command, "--disable-pip-version-check"], variables)


def npm(folder: Path, *packages: str) -> None:
    """Install packages of Node.js in a folder, without their scripts; skip the test if it fails."""
    options = (
        "--ignore-scripts",
        "--no-audit",
        "--no-fund",
        "--prefer-offline",
        "--loglevel=error",
    )
    command = [
        shutil.which("npm") or "npm",
        "install",
        "--prefix",
        str(folder),
        *options,
        *packages,
    ]
    _download(command, {"npm_config_update_notifier": "false"})


def _download(command: list[str], variables: dict[str, str]) -> None:
    try:
        done = subprocess.run(
            command,
            env=os.environ | variables,
            capture_output=True,
            text=True,
            check=False,
            timeout=PATIENCE,
        )
    except subprocess.TimeoutExpired as expired:
        reason = str(expired)
    else:
        if done.returncode == 0:
            return
        reason = (done.stdout + done.stderr).strip().rpartition("\n")[2] or "it said nothing"
    pytest.skip(f"A TEST WITH A PUBLIC PACKAGE DID NOT RUN. Tried: {' '.join(command)}\n{reason}")
