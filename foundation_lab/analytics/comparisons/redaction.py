"""Changes as they are displayed: a slice by a field that is no known label keeps only its name."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from foundation_lab.recording.texts.redaction import HIDDEN

if TYPE_CHECKING:
    from collections.abc import Collection

    from foundation_lab.analytics.comparisons.result import Change, Changes


def for_pages(result: Changes) -> Changes:
    """Return a result without the values of its private columns, and with a note on them."""
    private = result.private_columns
    findings = tuple(without_values(each, private) for each in result.findings)
    undecided = tuple(without_values(each, private) for each in result.undecided)
    hidden = dict.fromkeys(
        name
        for each in (*result.findings, *result.undecided)
        for name in each.conditions
        if name in private
    )
    notes = result.notes
    if hidden:
        notes += (
            f"The values of {', '.join(hidden)} may be private; keep_fields or by shows them.",
        )
    overview = result._overview
    if overview is not None:
        slices = [without_values(change, private) for change in overview.slices]
        overview = replace(overview, slices=slices)
    return replace(
        result,
        findings=findings,
        undecided=undecided,
        notes=notes,
        private_columns=(),
        _overview=overview,
    )


def without_values(change: Change, private: Collection[str]) -> Change:
    """Return a change whose texts lack the values of some columns."""
    if not change.conditions or not private:
        return change
    conditions = {
        name: HIDDEN if name in private else value for name, value in change.conditions.items()
    }
    beginnings = tuple(f"{name} = " for name in private)
    return replace(
        change,
        conditions=conditions,
        slice=" and ".join(f"{name} = {value}" for name, value in conditions.items()),
        same_as=tuple(each for each in change.same_as if not each.startswith(beginnings)),
    )
