"""Keep apart series that have the same name and labels, but measure different things.

Parts that follow each other in time are one series: the answers for two days, or a process and its
successor. Parts that cover the same period with different samples are not.
"""

from __future__ import annotations

import hashlib
import re
import unicodedata
from collections import Counter, defaultdict
from itertools import pairwise
from typing import TYPE_CHECKING, Final, Literal, TypeVar

import msgspec
import numpy as np

from foundation_lab.formats.samples.parts import UNNAMED
from foundation_lab.recording.texts.field_names import is_private
from foundation_lab.recording.texts.secrets import without_secrets

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable, Sequence
    from pathlib import Path

    from foundation_lab.formats.contents import Contents
    from foundation_lab.formats.samples.parts import Pairs, SamplePart, SampleSource

Group = TypeVar("Group")

_IDENTIFYING: Final = (
    "k8s.pod.name", "host.name", "container.name", "container.id", "faas.instance", "process.pid",
)  # fmt: skip
"""The attributes that are tried first as labels of processes, the most readable first."""


def kept_apart(parts: Sequence[SamplePart], contents: Contents) -> list[SamplePart]:
    """Return the parts with the names and labels that distinguish them; `contents` gets notes."""
    _warn_of_lookalikes(parts, contents)
    named = _named_by_file(parts, contents)
    return _labelled(_labelled(named, "process", contents), "counter", contents)


def grouped(
    parts: Iterable[SamplePart], key: Callable[[SamplePart], Group]
) -> dict[Group, list[SamplePart]]:
    """Return parts by a key, in the order of their first occurrence."""
    groups = defaultdict(list)
    for part in parts:
        groups[key(part)].append(part)
    return groups


def by_series(parts: Iterable[SamplePart]) -> list[list[SamplePart]]:
    """Return the parts of each series."""
    return list(grouped(parts, lambda part: (part.key.metric, part.key.labels)).values())


def contradict(first: SamplePart, second: SamplePart) -> bool:
    """Return whether two parts have different samples in the period that both cover."""
    (begin, end), (other_begin, other_end) = first.period, second.period
    shared = max(begin, other_begin), min(end, other_end)
    return _samples_in([first], *shared) != _samples_in([second], *shared)


# -- Labels that look alike ------------------------------------------------------------------------


def _warn_of_lookalikes(parts: Sequence[SamplePart], contents: Contents) -> None:
    """Warn once for each label that has spellings which differ only invisibly."""
    keys = (part.key for part in reversed(parts))
    files = {pair: k.source.path for k in keys for pair in (("__name__", k.metric), *k.labels)}
    spellings = defaultdict(list)
    for name, value in files:
        spellings[_visible(name), _visible(value)].append((name, value))
    for alike in {name: own for (name, _), own in spellings.items() if len(own) > 1}.values():
        usual, *_, odd = sorted(alike, key=lambda pair: len(ascii(pair)))
        first, second = (f"{n!a}={without_secrets(_label_value(n, v))!a}" for n, v in (odd, usual))
        contents.doubt(
            files[odd],
            f"{_line_of(odd[1], files[odd])}the labels {first} and {second} look alike but form "
            "separate series; to merge them, replace the no-break space or other invisible "
            "difference at the source",
        )


def _visible(text: str) -> str:
    """Return a text with single plain spaces, composed accents and no invisible characters."""
    spaced = re.sub(r"\s", " ", re.sub("[\u034f\ufe00-\ufe0f]", "", text))  # marks without a glyph
    return unicodedata.normalize("NFC", " ".join("".join(filter(str.isprintable, spaced)).split()))


def _line_of(value: str, path: Path) -> str:
    """Return ``line N: `` for a value with hidden characters, if a text file has it verbatim."""
    if value.strip(" ") == _visible(value) or not path.is_file():
        return ""
    with path.open(encoding="utf-8", errors="replace") as lines:
        return next((f"line {n}: " for n, line in enumerate(lines, 1) if value in line), "")


# -- Answers to expressions, which have no name ----------------------------------------------------


def _named_by_file(parts: Sequence[SamplePart], contents: Contents) -> list[SamplePart]:
    """Name the series of answers after their files, unless they can be of one expression."""
    unnamed = (p for p in parts if p.key.metric == UNNAMED and p.key.source.kind == "answer")
    answers = grouped(unnamed, lambda part: part.key.source)
    if len(answers) < 2:
        return list(parts)
    in_order = sorted(answers.values(), key=_period)
    if not any(_differ(earlier, later) for earlier, later in pairwise(in_order)):
        text = f"answers without a metric name follow each other, and are one metric {UNNAMED!r}"
        contents.note(next(iter(answers)).path, text)
        return list(parts)
    names = _names_of(answers)
    for source, name in names.items():
        contents.note(source.path, f"an answer without a metric name was given the name {name}")
    return [
        _with_key(part, metric=names[part.key.source], alias=UNNAMED)
        if part.key.metric == UNNAMED and part.key.source in names
        else part
        for part in parts
    ]


def _period(parts: Sequence[SamplePart]) -> tuple[int, int]:
    begins, ends = zip(*(part.period for part in parts), strict=True)
    return min(begins), max(ends)


def _differ(earlier: Sequence[SamplePart], later: Sequence[SamplePart]) -> bool:
    shared = _period(later)[0], min(_period(earlier)[1], _period(later)[1])
    return _samples_in(earlier, *shared) != _samples_in(later, *shared)


def _samples_in(
    parts: Sequence[SamplePart], begin: int, end: int
) -> set[tuple[Pairs, bytes, bytes]]:
    """Return the samples of a period in a form that can be compared."""
    found = set()
    for part in parts:
        inside = (part.times >= begin) & (part.times <= end)
        if np.any(inside):
            times, values = part.times[inside].tobytes(), part.values[inside].tobytes()
            found.add((part.key.labels, times, values))
    return found


def _names_of(sources: Iterable[SampleSource]) -> dict[SampleSource, str]:
    """Return the names of the files as names of metrics; repeated ones are numbered."""
    stems = {source: _stem(source) for source in sources}
    totals, seen = Counter(stems.values()), Counter[str]()
    names = {}
    for source, stem in stems.items():
        seen[stem] += 1
        names[source] = stem if totals[stem] == 1 else f"{stem}_{seen[stem]}"
    return names


def _stem(source: SampleSource) -> str:
    words = re.findall(r"[a-zA-Z0-9]+", source.path.name.lstrip(".").split(".")[0])
    return "_".join(words if words and words[0][0].isalpha() else ["answer", *words])


# -- Processes that export the same series ---------------------------------------------------------


def _labelled(
    parts: list[SamplePart], field: Literal["process", "counter"], contents: Contents
) -> list[SamplePart]:
    """Add attributes in a field of the keys to the labels, where writers run at the same time.

    All series of a job get the same labels of processes, so that rules can match them.
    """

    def scope(part: SamplePart) -> object:
        labels = dict(part.key.labels)
        of_job = labels.get("job"), labels.get("instance")
        return of_job if field == "process" else (part.key.metric, part.key.labels)

    labels_of: dict[object, list[str]] = {}
    for key, group in grouped((p for p in parts if getattr(p.key, field)), scope).items():
        if chosen := _distinguishing(by_series(group), field):
            labels_of[key] = chosen
            text = "several processes or counters export the same series; added labels: "
            contents.note(group[0].key.source.path, text + ", ".join(chosen))
    if not labels_of:
        return parts
    labelled = []
    for part in parts:
        names = labels_of.get(scope(part), ())
        pairs = getattr(part.key, field)
        added = {name: _label_value(name, value) for name, value in pairs if name in names}
        labels = tuple(sorted((added | dict(part.key.labels)).items()))
        labelled.append(_with_key(part, labels=labels))
    return labelled


def _label_value(name: str, value: str) -> str:
    """Return a value, or a short hash of a private one, such as a command line."""
    return hashlib.sha256(value.encode()).hexdigest()[:8] if is_private(name) else value


def _distinguishing(series: Iterable[Sequence[SamplePart]], field: str) -> list[str]:
    """Return few attributes by which all writers of a series differ if their periods overlap."""
    chosen: list[str] = []
    for parts in series:
        while differences := _unresolved(parts, field, chosen):
            chosen.append(next((n for n in _IDENTIFYING if n in differences), min(differences)))
    return chosen


def _unresolved(parts: Sequence[SamplePart], field: str, chosen: Collection[str]) -> set[str]:
    """Return the differences of two concurrent writers that the chosen attributes leave equal."""
    writers: dict[Pairs, list[SamplePart]] = grouped(parts, lambda part: getattr(part.key, field))
    latest: dict[Pairs, tuple[int, Pairs]] = {}
    for (begin, end), writer in sorted((_period(own), writer) for writer, own in writers.items()):
        labels = tuple(pair for pair in writer if pair[0] in chosen)
        if labels in latest and latest[labels][0] >= begin:
            return {name for name, _ in set(writer) ^ set(latest[labels][1])}
        latest[labels] = end, writer
    return set()


def _with_key(part: SamplePart, **changes: object) -> SamplePart:
    return msgspec.structs.replace(part, key=part.key._replace(**changes))  # type: ignore[arg-type]
