"""Forwards warnings from workers, whose output is not visible in a notebook or in pytest."""

from __future__ import annotations

import sys
import warnings
from collections.abc import Iterator
from contextlib import contextmanager
from traceback import walk_stack
from typing import Final, NamedTuple

from foundation_lab.errors import (
    DoubtfulResult,
    _Notice,
    is_notice,
    warn_without_failing,
)

MOST: Final = 20
"""The number of different warnings that are passed on; a model may give one for each request."""


class Forwarded(NamedTuple):
    """A warning as plain data.

    Attributes:
        classes: The module and name of its class, and of the bases; the caller may lack a class.
        may_fail: Whether a filter may turn it into an error.
    """

    text: str
    classes: tuple[tuple[str, str], ...]
    file: str
    line: int
    may_fail: bool = True

    def give(self) -> None:
        """Give the warning in this process, whose filters decide what becomes of it."""
        known = (getattr(sys.modules.get(module), name, None) for module, name in self.classes)
        category = next(c for c in known if isinstance(c, type) and issubclass(c, Warning))
        if not self.may_fail:
            warn_without_failing(self.text, category)
        else:
            warnings.warn_explicit(self.text, category, self.file, self.line)


@contextmanager
def collected() -> Iterator[list[Forwarded]]:
    """Collect the warnings that this process would show within the block."""
    found: list[Forwarded] = []

    def keep(message: object, category: type[Warning], file: str, line: int, *_: object) -> None:
        classes = tuple((each.__module__, each.__name__) for each in category.__mro__)
        callers = (frame.f_code for frame, _ in walk_stack(sys._getframe()))
        may_fail = warn_without_failing.__code__ not in callers
        text = _Notice(message) if is_notice(message) else str(message)
        warning = Forwarded(text, classes, file, line, may_fail)
        if len(found) < MOST and warning not in found:
            found.append(warning)

    with warnings.catch_warnings():
        warnings.simplefilter("default", DoubtfulResult, append=True)  # see `is_strict`
        setattr(warnings, "showwarning", keep)  # noqa: B010  (its stub names the arguments)
        yield found
