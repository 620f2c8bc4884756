"""Skips a test, with the reason, on a system that lacks what the test is about."""

import os
import sys
from pathlib import Path
from pkgutil import resolve_name

import pytest

WINDOWS = sys.platform == "win32"

CAT = [
    sys.executable,
    "-Sc",
    "import os\nwhile data := os.read(0, 9999): os.write(1, data)",
]
"""A command that copies its input to its output, like `cat`, which Windows does not have."""


def needs(*names: str) -> pytest.MarkDecorator:
    """Skip the test where the standard library lacks one of the names, such as "os.fork"."""
    missing = [name for name in names if not has(name)]
    return pytest.mark.skipif(bool(missing), reason=f"this system has no {' or '.join(missing)}")


def not_on_windows(reason: str) -> pytest.MarkDecorator:
    """Skip the test on Windows; the reason says what is different there."""
    return pytest.mark.skipif(WINDOWS, reason=f"on Windows, {reason}")


def not_under_wine(reason: str) -> pytest.MarkDecorator:
    """Skip the test under Wine, but not on Windows itself; the reason says what Wine lacks."""
    is_wine = WINDOWS and has("ctypes:windll.ntdll.wine_get_version")
    return pytest.mark.skipif(is_wine, reason=f"under Wine, {reason}")


def only_on_linux(reason: str) -> pytest.MarkDecorator:
    """Skip the test on macOS and Windows; the reason says what it needs."""
    return pytest.mark.skipif(sys.platform != "linux", reason=f"only on Linux: {reason}")


def has(name: str) -> bool:
    """Return whether the standard library has a module, or a name in one, on this system."""
    try:
        resolve_name(name)
    except (ImportError, AttributeError):
        return False
    return True


def link(path: Path, target: Path | str) -> None:
    """Make a symbolic link, or skip the test: Windows allows links only to privileged users."""
    try:
        path.symlink_to(target)
    except OSError:
        if not WINDOWS:
            raise
    if not os.path.lexists(path):  # Wine reports success, but makes no link
        pytest.skip("this user cannot make symbolic links")
