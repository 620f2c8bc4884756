"""Clues in logs: messages that are new, more frequent or missing in a period.

Messages are compared by their templates. They are counted by the requests in which they occur, or
by seconds if the records name no request, so that a burst of lines counts once.
"""

from __future__ import annotations

import math
from typing import Any, Final

import polars as pl

from foundation_lab.investigation.clues import (
    HINT,
    NOTABLE,
    STRONG,
    USUAL,
    Clue,
    below,
    without_pod,
)
from foundation_lab.investigation.period import Period
from foundation_lab.investigation.search.windows import SignalTable
from foundation_lab.investigation.z_scores import least_score, score_of_shares
from foundation_lab.recording.events import Events
from foundation_lab.recording.texts.levels import severity
from foundation_lab.recording.texts.templates import templates_of
from foundation_lab.units.clock import WallClock
from foundation_lab.units.formatting import count_text

LOG: Final = "log.record"

_NEW_ERROR: Final = 1.5
"""The strength that an error gains if it never occurred before. This is a trade-off: in the logs of
28 real faults, three more causes had strong evidence, but so had two wrong answers, and two fewer
were named first."""

_SLIGHT: Final = math.log2(1 + 1 / 2)
"""The strength of an error that is more frequent than usual by one standard deviation."""

_HARMLESS: Final = 4
"""By which factor the evidence of a message that is not an error is divided. Without such
messages, two of 28 real faults were not named first."""

_ERROR_WORDS: Final = r"(?i)\b(error|fatal|panic|traceback|failed)\b|exception\b"
"""Marks an error in a record without a known level."""

_TICKS: Final = 1e6
"""A rate is tested as a share of instants, of which a second has so many."""

_ENOUGH_TIMES: Final = 20
"""The different times of records that a search needs: the baseline of an episode."""

_BEGINNING: Final = 0.25
"""An error is new if it is absent from this share of the log."""

_MESSAGE: Final = ("service", "template", "is_error")


class Logs:
    """The log records of a recording."""

    source: Final = "logs"

    def __init__(self, recording: Events) -> None:
        records = recording.frame(LOG)
        texts = [
            pl.col(name) if name in records.columns else pl.lit(None).alias(name)
            for name in ("service", "level", "message")
        ]
        records = records.with_columns(each.cast(pl.String) for each in texts)
        services = {each: without_pod(each) for each in records["service"].drop_nulls().unique()}
        by_level = severity(pl.col("level")).is_in(["ERROR", "FATAL"])
        request, second = pl.col("correlation_id"), pl.col("time").floor()
        self._records = (
            records.with_columns(templates_of(records["message"]).fill_null(""))
            .select(
                "time",
                "template",
                pl.col("service").replace(services),
                is_error=by_level.fill_null(pl.col("template").str.contains(_ERROR_WORDS)),
                unit=pl.when(request.is_null()).then(second.hash()).otherwise(request.hash()),
            )
        )  # fmt: skip
        named = records["correlation_id"].count()
        self._unit = {0: "seconds", len(records): "requests"}.get(named, "requests or seconds")

    def find_clues(self, period: Period) -> list[Clue] | None:
        """Return the clues of a period; ``None`` if the log lacks it or the usual times."""
        during, before = period.sides
        first, last = self._records.select(pl.min("time"), last=pl.max("time")).row(0)
        lengths = [
            sum(max(min(end, last) - max(start, first), 0) for start, end in spans)
            for spans in ([(period.start, period.end)], period.normal)
        ]
        if not all(lengths):
            return None
        rows = self._records.filter(during | before)
        counts = _counts(rows.with_columns(is_during=during))
        least = least_score(int(counts["is_error"].sum()))
        found = [self._clue(row, lengths, least) for row in counts.iter_rows(named=True)]
        errors = [each for each in found if each.propagates and each.strength >= _SLIGHT]
        # Other messages come and go with the kind of work, so they stay below a notable error.
        worst = max((each.strength for each in errors), default=0.0)
        others = [each for each in found if not each.propagates and each.strength >= NOTABLE]
        if NOTABLE <= worst < HINT:
            share = (worst - NOTABLE) / (HINT - NOTABLE)
            others = [
                each._replace(strength=NOTABLE + share * (each.strength - NOTABLE))
                for each in others
            ]
        return [*errors, *others]

    @property
    def can_be_searched(self) -> bool:
        """Whether there are enough records to show what is usual."""
        return self._records["time"].n_unique() >= _ENOUGH_TIMES

    @property
    def times(self) -> pl.LazyFrame:
        """The `time` of each record."""
        return self._records.lazy().select("time")

    def add_to(self, table: SignalTable) -> None:
        """Add a series for each error message."""
        table.services.update(self._records["service"].drop_nulls().unique())
        if self.can_be_searched:
            table.add_errors(self._records.filter("is_error").rename({"template": "name"}))

    def find_new_errors(self, clock: WallClock) -> list[Clue]:
        """Return the errors that first occur after the first quarter; they name no period."""
        time = pl.col("time")
        is_late = time > time.min() + _BEGINNING * (time.max() - time.min())
        errors = self._records.with_columns(is_late=is_late).filter("is_error")
        messages = errors.group_by("service", "template").agg(
            time.min(), pl.len(), pl.all("is_late")
        )
        clues = []
        for service, template, first, count, _ in messages.filter("is_late").iter_rows():
            figures = f"first at {clock.text(first)}, {count:,} in all"
            strength = below(NOTABLE, USUAL + math.log10(count))
            clues.append(
                Clue(service, "logs", strength, _text("new error", service, template, figures))
            )
        return clues

    def _clue(self, row: dict[str, Any], lengths: list[float], least: float) -> Clue:
        """Return the clue of a message, given its row of `_counts` and the seconds of both sides.

        A message is measured against all that its service logs, so that more traffic is not a
        change. If the service logs little else than errors, or nothing, time is the measure.
        """
        now, before, is_error = row["now"], row["before"], row["is_error"]
        if not row["all_now"] or row["errors_before"] >= row["all_before"] / 2:
            score, figures = _compare_rates(now, before, lengths, "time")
        else:
            score = score_of_shares(now, row["all_now"], before, row["all_before"])
            figures = (
                f"in {now:,} of {row['all_now']:,} {self._unit} "
                f"instead of {before:,} of {row['all_before']:,}"
            )
        surprise = score**2 / 2
        if not is_error:
            strength = below(HINT, math.log2(1 + surprise / _HARMLESS))
        else:
            strength = math.log2(1 + surprise) + _NEW_ERROR * (not before) if score > 0 else 0.0
            strength = strength if score > least else below(STRONG, strength)
        if is_error and strength < _SLIGHT:  # a burst of a usual error is at least a slight clue
            score, of_lines = _compare_rates(row["lines"], row["lines_before"], lengths, "line")
            if score > least:
                strength, figures = below(NOTABLE, USUAL + math.log10(score)), of_lines
        change = "more frequent" if score > 0 else "rarer" if now else "missing"
        subject = f"{change if before else 'new'} {'error' if is_error else 'message'}"
        text = _text(subject, row["service"], row["template"], figures)
        return Clue(row["service"], "logs", strength, text, propagates=is_error)


def _compare_rates(now: int, before: int, lengths: list[float], noun: str) -> tuple[float, str]:
    """Return the score of a change of a rate and its figures, given the seconds of both counts."""
    score = score_of_shares(now, lengths[0] * _TICKS, before, lengths[1] * _TICKS)
    usual = f"{before:,} in {lengths[1]:,.0f} s"
    return score, f"{count_text(now, noun)} in {lengths[0]:,.0f} s instead of {usual}"


def _text(subject: str, service: str | None, template: str, figures: str) -> str:
    place = "" if service is None else f" in {service}"
    return f'{subject}{place}: "{template}" ({figures})'


def _counts(records: pl.DataFrame) -> pl.DataFrame:
    """Return in how many units each message occurs, and in how many its service logs at all."""
    unit, is_during = pl.col("unit"), pl.col("is_during")
    now, before = (unit.filter(side).n_unique() for side in (is_during, ~is_during))
    services = records.group_by("service").agg(
        all_now=now,
        all_before=before,
        errors_before=unit.filter("is_error", ~is_during).n_unique(),
    )
    messages = records.group_by(_MESSAGE).agg(
        now=now, before=before, lines=is_during.sum(), lines_before=(~is_during).sum()
    )
    return messages.join(services, on="service", nulls_equal=True)
