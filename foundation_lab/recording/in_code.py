"""How a line of code that a view offers for copying refers to the view's recording."""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Any, Final, NamedTuple, cast
from weakref import WeakSet, finalize

from foundation_lab.errors import UnknownName, users_frame
from foundation_lab.recording.events import Events

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.recording.recording import Recording

_DIGEST_LENGTH: Final = 12

_mentioned: Final[WeakSet[Events]] = WeakSet()

_unnamed: Final[deque[Events]] = deque(maxlen=4)
"""Keeps the latest recordings that have no variable, as in ``views.explore(lab.run(...))``."""

_reruns: Final[deque[tuple[str, Callable[[], Events]]]] = deque(maxlen=100)
"""The digests of the latest runs that were offered but not kept, and what makes each again."""


class Code(NamedTuple):
    """An `expression`, and the `imports` that must precede it in the same line."""

    expression: str
    imports: str = ""


def code_for(recording: Events) -> Code:
    """Return `code_by_digest`, and keep a recording that no variable keeps.

    The code does not use the variable, which may stand for another run by the time it is pasted.
    Names such as ``_`` and ``_12`` do not count, because IPython soon reuses or drops them.
    """
    kept = (value for name, value in _user_variables().items() if not name.startswith("_"))
    if not any(each is recording for each in (*kept, *_unnamed)):
        _unnamed.append(recording)
    return code_by_digest(recording)


def code_by_digest(recording: Events) -> Code:
    """Return code that gives this recording or raises an error."""
    _mentioned.add(recording)
    return _code(recording.digest)


def code_for_rerun(digest: str, rerun: Callable[[], Events]) -> Code:
    """Return code that gives the recording with a digest, which a function makes on demand."""
    _reruns.appendleft((digest, rerun))
    return _code(digest)


def _code(digest: str) -> Code:
    expression = f"views.run_with_digest({digest[:_DIGEST_LENGTH]!r})"
    return Code(expression, "from foundation_lab.reporting import views; ")


def keep_for(owner: object, digest: str) -> bool:
    """Keep a recording for its code as long as `owner` lives, unless it is gone already.

    Only its events are kept, without the tables derived from them, and no pickle has them.
    """
    if (found := _find(digest)) is None:
        return False
    if found._in_memory is not None:
        found = type(found)(found._parts, found.facts)
        found._digest = digest
    _mentioned.add(found)
    finalize(owner, id, found)
    return True


def run_with_digest(digest: str) -> Recording:
    """Return the recording whose `digest` starts with a text, whatever its variable is called.

    Charts and views use this in the code that they offer, which therefore never opens another run.
    It finds the recordings that they showed in this process, and those in your global variables.
    The run of a fault sweep's finding is made again.

    Raises:
        ValueError: If no such recording is in memory.

    Examples:
        >>> from foundation_lab import lab
        >>> from foundation_lab.reporting import views
        >>> run = lab.run("first_run", until=1)
        >>> view = views.explore(run)
        >>> views.run_with_digest(run.digest[:12]).digest == run.digest
        True
    """
    if (found := _find(digest)) is not None:
        return cast("Recording", found)  # no other subclass exists
    for offered, rerun in _reruns:
        if digest and offered.startswith(digest):
            return cast("Recording", rerun())
    raise UnknownName(
        f"No recording with the digest {digest!r} is in memory. Load it or run it again, and "
        "assign it to a variable: run = lab.load(path)."
    )


def _find(digest: str) -> Events | None:
    for value in (*_mentioned, *_user_variables().values()):
        if isinstance(value, Events) and digest and value.digest.startswith(digest):
            return value
    return None


def _user_variables() -> dict[str, Any]:
    frame, _ = users_frame()
    return dict(frame.f_globals)
