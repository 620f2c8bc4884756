"""Checks the fields of `what_changed` on two runs against their raw events."""

from __future__ import annotations

import math

import numpy as np
import pytest

from tests.verdicts.case import Case, Run
from tests.verdicts.oracle import EVENTS

EXACT = 1e-8


def check_change_fields(case: Case) -> None:
    """Compare the healthy run with the faulty one in both directions, and with the changed one."""
    pairs = [(case.healthy, case.faulty), (case.faulty, case.healthy)]
    pairs += [(case.healthy, case.changed)] if case.system.change else []
    for runs in pairs:
        _check(case, *runs)


def _check(case: Case, before: Run, after: Run) -> None:
    changes, expect = before.changes_to(after), case.expect
    shown = changes._overview
    kinds = {
        piece.group: kind
        for run in (before, after)
        for kind in EVENTS
        for piece in run.events.pieces(kind)
    }
    expect("what_changed lists every stream", {row.name for row in shown.rows} >= {*kinds}, changes)
    for row in (row for row in shown.table_rows if row.name in kinds):
        work = [run.events.pieces(kinds[row.name], row.name) for run in (before, after)]
        for side, pieces in enumerate(work):
            values = {metric: both[side] for metric, both in row.values.items()}
            truth = _metrics(pieces, row.period, case.system.until, values["stuck"])
            claimed = {metric: values[metric] for metric in truth}
            is_true = claimed == pytest.approx(truth, abs=EXACT, nan_ok=True)
            expect("the table of what_changed is true", is_true, row, claimed, truth)
        moved = {move.metric for move in shown.moves if move.row.name == row.name}
        expect("an untouched stream has not moved", work[0] != work[1] or not moved, row, changes)
        fewer, more = sorted(sum(piece.failed for piece in pieces) for pieces in work)
        is_slight = more - fewer < 16 + 6 * math.sqrt(2 * fewer)
        expect("many more failures are marked", is_slight or moved, row, changes)

    leading = shown.with_slices(changes.of_streams.slices).leading
    expect("a finding has a headline", bool(leading) == bool(changes.findings), changes)
    if changes.regressions:
        expect("a regression leads the headline", leading and leading[0].is_harm, changes)


def _metrics(pieces: list, period: tuple | None, until: float, stuck: float) -> dict[str, float]:
    """Return the metrics of a row. Events do not say how much of the open work is stuck."""
    start, end = period or (0, until)
    last = end if end < until else math.inf
    own = [piece for piece in pieces if start - EXACT <= piece.start < last - EXACT]
    latencies = [piece.late or piece.age for piece in own if piece.ok or piece.late]
    succeeded = sum(piece.ok for piece in own)
    stuck = min(stuck, sum(piece.end is None for piece in own))
    failed = sum(piece.failed for piece in own) + stuck
    p50, p99 = np.quantile(latencies or [math.nan], [0.5, 0.99])
    return {
        "started": len(own),
        "stuck": stuck,
        "error_rate": failed / (failed + succeeded or math.nan),
        "p50": p50,
        "mean": np.mean(latencies or [math.nan]),
        "p99": p99,
        "throughput": succeeded / (min(end, until) - start),
    }
