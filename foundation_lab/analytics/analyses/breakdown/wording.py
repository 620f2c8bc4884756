"""The headline and footer for `lab.breakdown`."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from foundation_lab.analytics.analyses.breakdown.scheduled import DELAYS
from foundation_lab.analytics.toolkit import Note, code, of_stream, with_variant
from foundation_lab.analytics.utilisation.blocking import NEGLIGIBLE
from foundation_lab.recording.work.kinds import PROCESSES
from foundation_lab.units.formatting import first_few, share_text

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Mapping, Sequence

    from foundation_lab.analytics.toolkit import Row


def headline(rows: Sequence[Row]) -> str:
    """Name the stage in which one stream's slowest journeys spend the most time."""
    if not rows:
        return "no successful journey took any time"
    variant, label, values, unit = max(rows, key=lambda row: row.values["slowest"])
    total = variant.scope.write.value(sum(row.values["slowest"] for row in rows), unit)
    share = share_text(round(values["slowest_share"], 2))
    place = "waiting for" if values["phase"] == "waiting" else "in service at"
    if 2 * values["slowest_mixed"] > values["slowest"]:
        place = "waiting or in service at"
    noun = PROCESSES.plural if label.noun == PROCESSES.noun else "journeys"
    journeys = f"the slowest {of_stream(label.name, noun)} (mean {total})"
    stage = code(values["stage"])
    clause = f"{journeys} spend {share} of their time {place} {stage}"
    return with_variant(variant.phrase, clause + _on_delays(values))


def _on_delays(values: Mapping[str, Any]) -> str:
    """Say so if most of a wait in a queue is a delay, which more consumers would not shorten."""
    seconds, kinds = _delays(values)
    if 2 * seconds <= values["slowest"]:
        return ""
    share = share_text(round(seconds / values["slowest"], 2))
    return f"; {share} of that is {kinds}, not a wait for a consumer"


def other_delays(rows: Sequence[Row], headlined: Sequence[Row]) -> Iterator[str]:
    """Yield a clause for each notable delay that the headline does not state."""
    top = max(headlined, key=lambda row: row.values["slowest"], default=None)
    for row in rows:
        variant, label, values, unit = row
        seconds, kinds = _delays(values)
        is_notable = seconds * values["slowest_share"] > NEGLIGIBLE * values["slowest"]
        if is_notable and not (row is top and _on_delays(values)):
            total, part = (variant.scope.write.value(x, unit) for x in (values["slowest"], seconds))
            name, stage = code(label.name), code(values["stage"])
            wait = f"the slowest {name} journeys wait {total} for {stage}"
            yield with_variant(variant.phrase, f"{wait}, of which {part} is {kinds}")


def _delays(values: Mapping[str, Any]) -> tuple[float, str]:
    """Return the seconds of a row's delays, and the words for them."""
    kinds = " or ".join(words for name, words in DELAYS.items() if values[name])
    return sum(values[name] for name in DELAYS), kinds


def on_left_out(protocols: Collection[str]) -> list[str]:
    """Return a clause on the peer sessions that a default breakdown omits."""
    names = sorted(protocols)
    if not names:
        return []
    text = f"sessions of {first_few(map(code, names), 3)} are not shown"
    return [Note(text, f"pass `stream={names[0]!r}`")]


def headline_of_spans(rows: Sequence[Row]) -> str:
    """Name the inner span in which one stream's slowest spans spend the most time."""
    variant, label, values, unit = max(rows, key=lambda row: row.values["slowest"])
    total = variant.scope.write.value(sum(row.values["slowest"] for row in rows), unit)
    clause = on_largest_spans(label.name, total, {values["stage"]: values["slowest_share"]})
    return with_variant(variant.phrase, clause)


def on_largest_spans(stream: str, mean: str, shares: Mapping[str, float]) -> str:
    """Return the clause for the stages that have the largest shares of the slowest spans."""
    (stage, share), *others = shares.items()
    rest = "".join(f", and {share_text(round(part, 2))} in {code(name)}" for name, part in others)
    place = "outside any other span" if stage == stream else f"in {code(stage)}"
    spans = f"the slowest {code(stream)} spans (mean {mean})"
    return f"{spans} spend {share_text(round(share, 2))} of their time {place}{rest}"


def footer_of_spans(background: Collection[str]) -> list[str]:
    """Explain what the stages of a span include, and name the spans that they leave out."""
    clauses = ["each stage is a span's own latency on the critical path, including any waiting"]
    if names := first_few(map(code, sorted(background)), 3):
        clauses.append(f"{names} spans that outlived their parents are not counted")
    return clauses


def footer(sample_size: int | None, *, are_processes: bool) -> list[str]:
    """Explain the typical and slowest bands."""
    shown = "processes that ended" if are_processes else "successful journeys"
    bands = f"a breakdown shows means of {shown}: typical is p40 to p60, slowest is the top 5 %"
    return [bands if sample_size is None else f"{bands}; up to {sample_size} are sampled from each"]
