"""Whether the saved responses of a server are all the pages of its answer.

A response has either a cursor for the next page, or the number of items in all pages. Responses
with the same keys are taken for pages of one answer, whichever files they are in. With cursors, the
answer is whole if it has a first and a last page. A gap between two pages cannot be seen, and only
a cursor for the previous page shows that a page is not the first. With a total, it is whole if its
pages have that many items.

Loki and Jaeger say nothing of the kind, so their readers note if a default limit was reached.
"""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import msgspec

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping
    from pathlib import Path

INCOMPLETE: Final = "the server reports that its response may be incomplete"

_PLACES: Final = ("", "meta.", "links.", "pagination.")
_CURSORS: Final = (
    "NextToken",  # X-Ray, CloudWatch, and any output of AWS's command line
    "nextToken",  # CloudWatch Logs
    "cursors.next",  # LangSmith
    "meta.cursor",  # Langfuse's second API
    "nextPageToken",  # Google's APIs, to which Jaeger's third one conforms
    *(
        place + name  # the usual names in other APIs, such as Phoenix's ``next_cursor``
        for place in _PLACES
        for name in ("next", "next_cursor", "nextCursor", "next_page", "has_more", "hasMore")
    ),
)
_BACKWARD: Final = (
    "cursors.prev",  # LangSmith
    *(place + name for place in _PLACES for name in ("prev", "previous", "prev_cursor")),
)
_TOTALS: Final = (
    "total.value",  # Elasticsearch
    "total",  # its older versions, and Jaeger
    "meta.totalItems",  # Langfuse
    "meta.total_items",  # as its Python client writes it
    "rows_before_limit_at_least",  # ClickHouse
)
_KEYS: Final = frozenset(name.partition(".")[0] for name in (*_CURSORS, *_BACKWARD, *_TOTALS))
_LISTS: Final = ("hits", "data", "runs", "events", "Traces", "TraceSummaries", "MetricDataResults")

_ITEMS = msgspec.json.Decoder(list[msgspec.Raw])


class _Page(NamedTuple):
    """A response; `items` is counted only if it has a `total`, which is 0 otherwise."""

    path: Path
    position: str
    has_previous: bool
    has_next: bool
    items: int
    total: int


class Pages:
    """The responses in the files of an import."""

    def __init__(self) -> None:
        self._answers: defaultdict[frozenset[str], list[_Page]] = defaultdict(list)

    def add(self, path: Path, position: str, response: Mapping[str, msgspec.Raw]) -> None:
        """Add an object of a file, if it has a list of results."""
        lists = (response[key] for key in _LISTS if key in response)
        results = next((each for each in lists if memoryview(each)[0] == ord("[")), None)
        if results is None:
            return
        said = {key: msgspec.json.decode(response[key]) for key in _KEYS.intersection(response)}
        totals = (_value(said, name) for name in _TOTALS)
        total = next((each for each in totals if isinstance(each, int)), 0)
        if _value(said, "total.relation") == "gte":  # Elasticsearch stopped counting there
            total += 1
        items = len(_ITEMS.decode(results)) if total else 0
        if total and items >= total:  # it needs no other page, and completes none
            return
        has_next = any(_value(said, name) for name in _CURSORS)
        has_previous = any(_value(said, name) for name in _BACKWARD)
        page = _Page(path, position, has_previous, has_next, items, total)
        self._answers[frozenset(response) - _KEYS].append(page)

    def extend(self, other: Pages) -> None:
        """Add the responses of other files."""
        for keys, pages in other._answers.items():
            self._answers[keys] += pages

    def take_missing(self) -> Iterator[tuple[Path, str, str]]:
        """Remove all answers, and yield the last place and the problem of each incomplete one."""
        while self._answers:
            pages = self._answers.pop(next(iter(self._answers)))
            items, total = sum(page.items for page in pages), max(page.total for page in pages)
            last = pages[-1]
            if items < total:
                problem = f"the imported pages have only {items:,} of at least {total:,} results"
                yield last.path, last.position, f"{INCOMPLETE}: {problem}"
            elif all(page.has_next for page in pages):
                yield last.path, last.position, f"{INCOMPLETE}: the next page was not imported"
            elif all(page.has_previous for page in pages):
                yield last.path, last.position, f"{INCOMPLETE}: the first page was not imported"


def _value(said: Mapping[str, Any], name: str) -> Any:
    key, _, inner = name.partition(".")
    value = said.get(key)
    if not inner:
        return value
    return value.get(inner) if isinstance(value, dict) else None
