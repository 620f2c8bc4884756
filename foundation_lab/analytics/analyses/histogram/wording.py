"""The headline, footer and cautions for `lab.histogram`."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any

from foundation_lab.analytics.toolkit import code, on_durations, with_variant
from foundation_lab.units.formatting import first_few, share_text

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.toolkit import Label, Row, Variant


def headline(bins: Sequence[Row]) -> str:
    """State one subject's range and its fullest bin."""
    if not bins:
        return "there are no values in this interval"
    variant, label, fullest, unit = max(bins, key=lambda row: row.values["count"])
    text = partial(variant.scope.write.value, unit=unit)
    subject = f"{code(label.name)} {label.quantity}".rstrip()
    low, high = text(bins[0].values["low"]), text(bins[-1].values["high"])
    if low == high:
        return with_variant(variant.phrase, f"{subject} is always {low}")
    return with_variant(
        variant.phrase,
        f"{subject} ranges from {low} to {high}, and is most often between "
        f"{text(fullest['low'])} and {text(fullest['high'])} ({share_text(fullest['share'])})",
    )


def footer(rows: Sequence[Row], *, is_sweep: bool) -> list[str]:
    """Return the clauses that say what was counted."""
    clauses = on_durations(row.label for row in rows)
    return [*clauses, "counts are summed over the seeds"] if is_sweep else clauses


def on_empty(subjects: Sequence[tuple[Variant[Any], Label]]) -> list[str]:
    """Return the caution, if any, for subjects that have no rows."""
    subjects = [each for each in subjects if not each[1].is_untimed]
    names = [f"{code(label.name)} {variant.phrase}".rstrip() for variant, label in subjects]
    if not names:
        return []
    values = f"{subjects[0][1].quantity} values".lstrip()
    return [f"no {values} for {first_few(names, 3)}"]
