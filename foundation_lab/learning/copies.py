"""Changed copies of requests, which refer to each other as their originals do."""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from foundation_lab.recording.traces.requests import Request


def copy_requests(
    requests: list[Request],
    changes: Callable[[Request], Mapping[str, int | str]],
) -> dict[Request, Request]:
    """Return the copy of each request, in the same order.

    Args:
        requests: The requests, with all requests that they call.
        changes: Returns the fields that differ in the copy of a request.
    """
    copies = {each: replace(each, **changes(each)) for each in requests}
    for copy in copies.values():
        copy.calls = [copies[call] for call in copy.calls]
    return copies
