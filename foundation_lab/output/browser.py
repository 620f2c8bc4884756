"""Printing a page to PDF with a Chrome, Edge or Chromium that is installed on the machine."""

from __future__ import annotations

import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
from contextlib import suppress
from pathlib import Path
from typing import Final

from foundation_lab.output.ownership import DOCUMENT_DATE, PDF_MARK

BROWSER: Final = "FOUNDATION_LAB_BROWSER"
"""The environment variable with the path of a browser at an unusual place."""

PATIENCE: Final = 180
"""The seconds after which a browser is taken to hang; a long report needs about five."""

_LOOK_EVERY: Final = 0.25
"""The seconds between two looks at the PDF while the browser runs."""

_COMMANDS: Final = (
    *("google-chrome", "google-chrome-stable", "chrome", "chromium", "chromium-browser"),
    *("microsoft-edge", "microsoft-edge-stable", "msedge"),
)
_MAC_APPLICATIONS: Final = ("Google Chrome", "Microsoft Edge", "Chromium")
_WINDOWS_ROOTS: Final = ("PROGRAMFILES", "PROGRAMFILES(X86)", "LOCALAPPDATA")
_WINDOWS_PROGRAMS: Final = (
    "Google/Chrome/Application/chrome.exe",
    "Microsoft/Edge/Application/msedge.exe",
    "Chromium/Application/chrome.exe",
)

_FLAGS: Final = (
    *("--headless", "--disable-gpu", "--no-first-run", "--disable-extensions"),
    "--disable-dev-shm-usage",  # it is too small in containers
    *("--use-mock-keychain", "--password-store=basic"),  # or else it asks for a password
    *("--no-pdf-header-footer", "--print-to-pdf-no-header"),  # the second is its former name
    # No name or address resolves, so the browser cannot reach the network.
    *("--host-resolver-rules=MAP * ~NOTFOUND", "--no-proxy-server", "--disable-quic"),
    *("--disable-background-networking", "--disable-component-update", "--disable-sync"),
)
_DATES: Final = re.compile(rb"(/(?:CreationDate|ModDate) \(D:)\d{14}")


class NotPrinted(Exception):
    """No browser printed the page; the message says why."""


def printed(page: str, folder: Path) -> bytes:
    """Return a page as PDF, from the first browser that prints it.

    The browser works below `folder`, because one from Snap cannot read the temporary folder.

    Raises:
        NotPrinted: There is no browser, or each one failed.
    """
    failures = []
    for browser in browsers():
        with tempfile.TemporaryDirectory(dir=folder, ignore_cleanup_errors=True) as scratch:
            try:
                return _marked(_print(browser, page, Path(scratch).absolute()))
            except NotPrinted as error:
                failures.append(f"{browser} {error}")
    raise NotPrinted("; ".join(failures) or "no Chrome, Edge or Chromium installation was found")


def browsers() -> list[str]:
    """Return the browser that the user chose, or else those on the path and at usual places."""
    if chosen := os.environ.get(BROWSER):
        return [chosen]
    places: list[Path] = []
    if sys.platform == "darwin":
        folders = (Path("/Applications"), Path.home() / "Applications")
        places += [
            folder / f"{name}.app/Contents/MacOS/{name}"
            for name in _MAC_APPLICATIONS
            for folder in folders
        ]
    roots = [os.environ[name] for name in _WINDOWS_ROOTS if name in os.environ]
    places += [Path(root, program) for program in _WINDOWS_PROGRAMS for root in roots]
    found = [*map(shutil.which, _COMMANDS), *(str(each) for each in places if each.is_file())]
    return list(dict.fromkeys(filter(None, found)))


def _print(browser: str, page: str, folder: Path) -> bytes:
    source, target, log = folder / "page.html", folder / "page.pdf", folder / "log"
    source.write_bytes(page.encode())
    command = [browser, *_FLAGS, f"--user-data-dir={folder / 'profile'}"]
    if hasattr(os, "geteuid") and os.geteuid() == 0:
        command.append("--no-sandbox")  # its sandbox refuses to run as root
    command += [f"--print-to-pdf={target}", source.as_uri()]
    try:
        with log.open("wb") as output:  # its child processes would keep a pipe open
            process = subprocess.Popen(  # noqa: S603  (an installed browser, without a shell)
                command,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                start_new_session=True,
            )
    except OSError as error:
        raise NotPrinted(f"could not be started: {error.strerror}") from error
    try:
        document = _awaited(process, target)
    finally:
        _end_with_children(process)
    if not document:
        last_words = log.read_text(encoding="utf-8", errors="replace").strip().splitlines()[-1:]
        raise NotPrinted(": ".join(["produced no PDF", *(each[:200] for each in last_words)]))
    return document


def _awaited(process: subprocess.Popen[bytes], target: Path) -> bytes:
    """Return the PDF once it is whole and unchanged; Chrome on macOS may never exit by itself."""
    before = b""
    for _ in range(round(PATIENCE / _LOOK_EVERY)):
        with suppress(subprocess.TimeoutExpired):
            process.wait(_LOOK_EVERY)
        has_ended = process.returncode is not None
        document = _whole_pdf(target)
        if has_ended or (document and document == before):
            return document
        before = document
    raise NotPrinted(f"did not finish within {PATIENCE} s")


def _whole_pdf(path: Path) -> bytes:
    """Return the content of a file if it is a complete PDF, and otherwise no bytes."""
    try:
        content = path.read_bytes()
    except OSError:  # it is not there yet, or Windows locks it while it is written
        return b""
    return content if content.startswith(b"%PDF") and content.rstrip().endswith(b"%%EOF") else b""


def _end_with_children(process: subprocess.Popen[bytes]) -> None:
    """End a browser, which leads a process group of its own, and the processes that it started."""
    with suppress(OSError):
        if sys.platform != "win32":
            os.killpg(process.pid, signal.SIGKILL)
        elif process.returncode is None:
            command = ["taskkill", "/F", "/T", "/PID", str(process.pid)]
            subprocess.run(command, capture_output=True, check=False)  # noqa: S603  (part of Windows)
    process.kill()
    process.wait()


def _marked(document: bytes) -> bytes:
    """Return a PDF with a fixed date, and with our mark after its last object."""
    fixed = DOCUMENT_DATE.strftime("%Y%m%d%H%M%S").encode()
    objects, keyword, end = _DATES.sub(rb"\g<1>" + fixed, document).rpartition(b"startxref")
    return objects + PDF_MARK + keyword + end
