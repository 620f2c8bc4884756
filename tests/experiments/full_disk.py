"""A replacement for a function that writes, on a disk that is full."""

import errno


def fill_disk(*_, **__):
    raise OSError(errno.ENOSPC, "No space left on device")
