"""Points: where a run can be disturbed, with names that are the same in every process."""

from __future__ import annotations

import re
import zlib
from functools import lru_cache
from typing import Final, NamedTuple

from foundation_lab.simulation.disturbances import KINDS

_SPELT: Final = re.compile(rf"(?P<site>({'|'.join(KINDS)})\.[0-9a-f]{{8}})\.(?P<nth>[1-9]\d*)")

SKIP: Final = "skip"
"""A kind only for control runs: a time limit expires before its work has begun."""


class Point(NamedTuple):
    """The n-th offer of a `Site`.

    Unlike a position in the whole run, it mostly stays valid if another disturbance is removed.
    """

    site: str
    nth: int

    @classmethod
    def parse(cls, text: str) -> Point:
        """Return the point for a text such as ``hold.1f0c93ab.2``.

        Raises:
            ValueError: The text has another format.
        """
        spelt = _SPELT.fullmatch(text)
        if spelt is None:
            message = (
                f"Invalid disturbance code {text!r}. Copy the whole command from the failure "
                "report."
            )
            raise ValueError(message)
        return cls(spelt["site"], int(spelt["nth"]))

    @property
    def kind(self) -> str:
        """The kind of disturbance."""
        return self.site.partition(".")[0]

    def of_kind(self, kind: str) -> Point:
        """Return the point of another kind of disturbance at the same place."""
        return self._replace(site=f"{kind}.{self.site.partition('.')[2]}")

    def __str__(self) -> str:
        """Return the text that `parse` reads."""
        return f"{self.site}.{self.nth}"


class FirstUseMark(NamedTuple):
    """Marks the replay of a first run, and has what no earlier run can show; see `Conditions`.

    Its text is ``first``, followed by ``.sockets`` unless servers are in memory, and by the name of
    each usual exception.
    """

    serves_in_memory: bool = True
    usual_exceptions: frozenset[str] | None = frozenset()

    @classmethod
    def parse(cls, text: str) -> FirstUseMark | None:
        """Return the mark that a text spells, if it is one."""
        name, *words = text.split(".")
        if name != "first":
            return None
        return cls("sockets" not in words, frozenset(words) - {"sockets"})

    def __str__(self) -> str:
        """Return the text that `parse` reads."""
        sockets = [] if self.serves_in_memory else ["sockets"]
        return ".".join(["first", *sockets, *sorted(self.usual_exceptions or ())])


class Site:
    """The offers of one kind of disturbance at one place to one actor, in one run.

    Attributes:
        kind: The kind of disturbance.
        place: The situation. Its first element is the *subject*, such as the line of a time limit.
        name: A digest of kind, place and actor.
        offers: The number of offers so far.
        open_after: How many of them came before the latest disturbance of the run. Only later ones
            can be added to it, because an earlier one would change what follows.
        overlap_until: How many came before the thread that it has held continued.
        is_shared: False for a line of a thread whose object no other thread uses.
        fragile: The last offer in each loop over a container whose size has changed afterwards.
    """

    __slots__ = (
        "fragile",
        "is_shared",
        "kind",
        "name",
        "offers",
        "open_after",
        "overlap_until",
        "place",
    )

    def __init__(self, kind: str, place: tuple[object, ...], actor: str) -> None:
        self.kind = kind
        self.place = place
        self.name = _name(kind, place, actor)
        self.offers = self.open_after = self.overlap_until = 0
        self.is_shared = True
        self.fragile: tuple[int, ...] = ()

    @property
    def subject(self) -> tuple[object, ...]:
        """Kind and first element of the place, which related sites have in common."""
        return (self.kind, *self.place[:1])


@lru_cache(maxsize=2**16)
def _name(kind: str, place: tuple[object, ...], actor: str) -> str:
    return f"{kind}.{zlib.crc32(repr((place, actor)).encode()):08x}"
