"""Keeps our own HTTP requests out of the user's logs.

httpx logs each URL, and that of a webhook is a secret. At level DEBUG, httpcore adds the headers of
each response, which may repeat the path or the credentials of the request.
"""

from __future__ import annotations

import logging
import threading
from contextlib import contextmanager
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Iterator

_LIBRARIES: Final = frozenset({"httpx", "httpcore"})


@contextmanager
def unlogged() -> Iterator[None]:
    """Drop what httpx logs in this thread within the block; other threads' records pass.

    Create the client first, because that imports httpcore, which then creates its loggers.
    """
    # A logger's filter does not see the records of its children, so each needs its own. It stays
    # in place, since another thread may be relying on it.
    for name, logger in logging.root.manager.loggerDict.copy().items():
        if name.partition(".")[0] in _LIBRARIES and isinstance(logger, logging.Logger):
            logger.addFilter(_is_logged)
    before, _THREAD.is_logged = _THREAD.is_logged, False
    try:
        yield
    finally:
        _THREAD.is_logged = before


def _is_logged(_record: logging.LogRecord) -> bool:
    return _THREAD.is_logged


class _Thread(threading.local):
    is_logged: bool = True


_THREAD: Final = _Thread()
