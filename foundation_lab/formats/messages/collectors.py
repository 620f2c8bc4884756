"""The prefixes that container runtimes, kubectl, Compose and syslog write before each line."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Final, NamedTuple

import polars as pl

from foundation_lab.recording.texts.headers import CLOCK, MONTHS
from foundation_lab.recording.texts.levels import severity


class Collector(NamedTuple):
    """A program that collects the output of others.

    Attributes:
        name: What the notes call it.
        prefix: Its pattern, with some of `_FIELDS` as groups.
        is_certain: Whether a line without the prefix is a notice of the collector. Otherwise, the
            prefix may be the application's own, and such a line is part of its output.
    """

    name: str
    prefix: str
    is_certain: bool = True


_FIELDS: Final = ("time", "service", "pod", "container", "host", "stream", "priority", "partial")
_ISO = r"[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9:]{8}(?:\.[0-9]+)?(?:Z|[+-][0-9]{2}:?[0-9]{2})"
_STAMP = r"(?<time>[0-9-]{10}T[0-9:]{8}\.[0-9]{9}(?:Z|[+-][0-9:]{5}))(?: |$)"
"""The time of ``--timestamps``. Its nine decimals distinguish it from that of most applications."""
_PRIORITY = r"<(?<priority>[0-9]{1,3})>"
_TAG = r"(?<service>[[:word:]/.@-]+)(?:\([^)]*\))?(?:\[[[:word:].]+\])?(?: \([^)]*\))?:(?: |$)"

_COLLECTORS: Final = (
    Collector("CRI", rf"(?<time>{_ISO}) (?<stream>stdout|stderr) (?:F|(?<partial>P))(?: |$)"),
    Collector("kubectl", rf"\[pod/(?<pod>[^/ ]+)/(?<container>[^\] ]+)\](?: |$)(?:{_STAMP})?"),
    Collector(
        "Docker Compose",
        rf"(?<host>(?<service>[A-Za-z][[:word:].-]*?)(?:[-_][0-9]+)?) +\|(?: |$)(?:{_STAMP})?",
    ),
    Collector("kubectl or Docker", _STAMP, is_certain=False),
    Collector(
        "a file's name, as grep writes it",
        r"(?:[^ :]*/)?(?<service>[[:word:]-]+)\.log(?:\.[^ :]+:[0-9:]{5} |(?:[.-][^ :]*)?:)",
    ),
    Collector(
        "syslog",
        rf"{_PRIORITY}1 (?<time>{_ISO}) (?<host>[^ ]+) (?<service>[^ ]+) [^ ]+ [^ ]+ "
        r"(?:-|(?:\[(?:[^\]\\]|\\.)*\])+) ?\x{feff}?",
    ),
    Collector(
        "syslog",
        rf"(?:{_PRIORITY})?(?<time>(?:{'|'.join(MONTHS)}) +[0-9]{{1,2}} {CLOCK}|{_ISO}) "
        rf"(?<host>[[:word:].-]+) (?:{_TAG})?",
        is_certain=False,
    ),
)

_ANY_PREFIX: Final = re.sub(r"\(\?<\w+>", "(?:", "|".join(each.prefix for each in _COLLECTORS))
"""One search with this shows that a log has no collector, as most have none."""

PRIORITIES: Final = ("FATAL", "FATAL", "FATAL", "ERROR", "WARN", "INFO", "INFO", "DEBUG")
"""The levels of syslog's severities 0 to 7."""

_POD_FILES: Final = (
    r"(?:^|/)(?P<pod>[^_/]+)_[^_/]+_(?P<container>[^_/]+)-[0-9a-f]{64}\.log[^/]*$",
    r"(?:^|/)[^_/]+_(?P<pod>[^_/]+)_[0-9a-f-]{32,36}/(?P<container>[^/]+)/[0-9]+\.log[^/]*$",
)
"""The paths of a node's logs in ``/var/log/containers`` and ``/var/log/pods``."""


def collector_of(lines: pl.Series) -> Collector | None:
    """Return the collector whose prefix most lines have, if any."""
    if not lines.str.contains(f"^(?:{_ANY_PREFIX})").any():
        return None
    for collector in _COLLECTORS:
        if 2 * lines.str.contains(f"^{collector.prefix}").sum() <= len(lines):
            continue
        fields = lines.str.extract_groups(f"^{collector.prefix}").struct.unnest()
        if "host" not in fields:
            return collector
        # An application's own "12:00:00 INFO shop: ..." has the form of syslog, too.
        is_named = pl.col("service").is_not_null()
        has_level = (
            severity(pl.col("host")).is_not_null() | severity(pl.col("service")).is_not_null()
        )
        if 2 * len(fields.filter(is_named, ~has_level)) > len(lines):
            return collector
    return None


def unwrapped(lines: pl.DataFrame, collector: Collector) -> pl.DataFrame:
    """Return lines without the prefix in their ``text``, and with its fields as columns.

    The column ``has_prefix`` says which lines had it, and ``time`` exists in any case.
    """
    pattern = f"^(?<prefix>{collector.prefix})"
    fields = lines["text"].str.extract_groups(pattern).struct.unnest()
    lines = lines.hstack(fields.select(name for name in _FIELDS if name in fields)).with_columns(
        pl.col("text").str.slice(fields["prefix"].str.len_chars().fill_null(0)),
        has_prefix=fields["prefix"].is_not_null(),
    )
    if not collector.is_certain:
        inherited = [name for name in _FIELDS if name in lines]
        lines = lines.with_columns(
            pl.when("has_prefix").then(name).otherwise(pl.col(name).forward_fill()).alias(name)
            for name in inherited
        ).with_columns(pl.col("has_prefix").cum_max())
    if "time" in lines and not _all_have_stamps(lines.filter("has_prefix")):
        text = pl.concat_str("time", "text", separator=" ", ignore_nulls=True)
        lines = lines.with_columns(text=text).drop("time")
    if "time" not in lines:
        lines = lines.with_columns(time=pl.lit(None, pl.String))
    if "priority" in lines:  # eight times the facility, plus the severity
        number = pl.col("priority").cast(pl.Int64) % 8
        level = number.replace_strict(dict(enumerate(PRIORITIES)), return_dtype=pl.String)
        lines = lines.with_columns(level=level).drop("priority")
    return _with_whole_lines(lines) if "partial" in lines else lines


def pod_of_file(path: Path) -> dict[str, str]:
    """Return ``pod`` and ``container`` if the path is that of a container's log on a node."""
    matches = (re.search(pattern, path.absolute().as_posix()) for pattern in _POD_FILES)
    return next((match.groupdict() for match in matches if match), {})


def _all_have_stamps(lines: pl.DataFrame) -> bool:
    """Return whether the times are the collector's, and not the own ones of some services."""
    writers = [name for name in ("service", "container") if name in lines]
    share = pl.col("time").is_not_null().mean()
    return bool(lines.select(((share.over(writers) if writers else share) > 1 / 2).all()).item())


def _with_whole_lines(lines: pl.DataFrame) -> pl.DataFrame:
    """Join the parts into which a container runtime has cut long lines."""
    if not lines["partial"].count():
        return lines.drop("partial")
    number = pl.col("partial").shift().is_null().cum_sum().over("stream").alias("whole line")
    whole = lines.group_by("stream", number, maintain_order=True).agg(
        pl.exclude("text", "partial").first(), pl.col("text").str.join("")
    )
    return whole.drop("whole line")
