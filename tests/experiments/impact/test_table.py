"""The card and the frame of a fault table, with one test for each sentence template."""

from types import SimpleNamespace

import pytest

from foundation_lab.analytics.fault_effects.counterfactual import EpisodeFinding
from foundation_lab.analytics.fault_effects.periods import episodes_within
from foundation_lab.analytics.fault_effects.reactions import FALLBACKS, OPENINGS, Reaction
from foundation_lab.documents.cells import is_strong
from foundation_lab.experiments.impact import ranking, wording
from foundation_lab.experiments.impact.table import fault_frame
from foundation_lab.prose import sentences
from foundation_lab.units.values import Formatter
from tests.analytics.fault_effects.by_hand import UNTIL, as_ledger, fault
from tests.analytics.fault_effects.fault_tables import OUTAGE, steady, with_rerun
from tests.experiments.impact.cards import DURING, USUAL, card_of

NAME = "`db` outage (50–100 s)"
THINNED = as_ledger(USUAL.items["requests"][[n for n in range(UNTIL) if n not in DURING]])


@pytest.mark.parametrize(
    ("run", "effect"),
    [
        (steady(failed=DURING), "caused 50 `c0` requests to fail"),
        (steady(hung=DURING), "caused 50 `c0` requests to hang"),
        (steady(failed=range(51, 100), hung=[50]), "caused 50 `c0` requests to fail or hang"),
        (steady(range(50, UNTIL)), "raised `c0` p50 latency from 500 ms to 5 s, with no recovery"),
        (THINNED, "cut `c0` throughput from 1/s to 0/s"),
        (steady(DURING, 0.55), "had a measurable effect, but none that counts as harm"),
        (steady(failed=[200]), "did no significant harm"),
        (steady(), "had no effect"),
    ],
)
def test_a_rerun_shows_a_cause(run, effect):
    assert card_of(run).headline == f"{NAME} {effect}."


@pytest.mark.parametrize(
    ("run", "effect"),
    [
        (steady(failed=range(50, 110)), "60 `c0` requests failed during and after"),
        (steady(hung=DURING), "50 `c0` requests hung during"),
        (steady(failed=[1, *DURING]), "`c0` error rate rose from 2 % to 100 % during"),
        (steady(), "This run alone shows no clear harm from"),
    ],
)
def test_one_run_shows_only_a_coincidence_and_says_so(run, effect):
    card = card_of(run, usual=None)
    assert card.headline == f"{effect} the {NAME}."
    assert wording.WITHOUT_RERUN in card.table.notes


def test_a_fault_from_the_start_needs_a_rerun():
    assert "only a rerun" in card_of(steady(), [fault(0, 9)], usual=None).headline


def test_a_fault_is_named_once_and_only_degraded_metrics_are_bold():
    faults = [fault(50, 100, target=name) for name in "abc"]
    table = card_of(steady(DURING, clients=2), faults, steady(clients=2)).table.layout()
    assert [is_strong(cell) for cell in table.rows[0][2:5]] == [False, True, True]
    assert table.text().splitlines() == [
        "  stream  error rate             p50             p99  recovered at",
        "a, b and c outage, 50–100 s",
        "  c0             0 %  500 ms → 5 s ▲  500 ms → 5 s ▲         100 s",
        "  c1             0 %  500 ms → 5 s ▲  500 ms → 5 s ▲         100 s",
    ]


def test_stuck_unfinished_and_missing_work_are_visible():
    stuck = card_of(steady(hung=DURING))
    assert stuck.cautions == ["stuck work counts as failed: 50 `c0` requests"]
    assert stuck.table.layout().rows[0][-1] == "100 s, partly"
    late = range(240, UNTIL)
    (caution,) = card_of(
        steady(late, range(60, 0, -1), waiting=late, failed=range(50, 240))
    ).cautions
    assert "60 `c0` requests" in caution
    assert card_of(THINNED).table.layout().rows[0][-2] == "1/s → 0/s ▼"
    assert not card_of(steady(failed=DURING)).cautions


def test_a_long_table_omits_only_repetitions():
    starts = range(10, 290, 20)
    faults = [fault(start, start + 5, target="db" if start < 270 else "disk") for start in starts]
    card = card_of(steady(failed=[start + n for start in starts for n in range(5)]), faults)
    assert (len(card.table.layout().rows), card.table.layout().rows[-1][0]) == (
        13,
        "disk outage, 270–275 s",
    )
    assert "1 smaller row for the same faults" in sentences(card.table.notes)


def test_the_frame_has_both_sides_of_each_metric():
    frame = fault_frame(with_rerun(steady(), steady(failed=DURING)))
    sides = {"count": (50, 50), "failed": (0, 50), "stuck": (0, 0), "error_rate": (0, 1)}
    sides |= {"p50": (0.5, None), "p99": (0.5, None), "throughput": (1, 0)}
    assert {name: frame.select(f"baseline_{name}", name).row(0) for name in sides} == sides
    rest = frame.drop(*sides, "^baseline_.*$")
    assert rest.rows() == [("db outage", "c0", 50, 100, 100, "recovered", None, "no faults")]


@pytest.mark.parametrize(
    ("faults", "text"),
    [
        ([fault(1)], "`db` outage (from 1 s)"),
        ([fault(1, 1, kind="cache_flush")], "`db` flush (at 1 s)"),
        ([fault(1, 2), fault(3, 4)], "`db` outage (2 times in 1–4 s)"),
        ([fault(1, 9, kind=kind) for kind in ("hang", "crash")], "`db` hang, `db` crash (1–9 s)"),
        ([fault(1, 9, kind=kind) for kind in "abc"], "3 kinds of fault (1–9 s)"),
    ],
)
def test_faults_are_named_with_their_times(faults, text):
    assert wording.timed_name(faults, Formatter()) == text


@pytest.mark.parametrize(
    ("reaction", "text"),
    [
        (Reaction(OPENINGS, ("a",), 1, 0), "`a` opened once"),
        (Reaction(OPENINGS, ("a", "b"), 9, 1), "`a`, `b` opened 9 times (baseline 1)"),
        (Reaction(FALLBACKS, ("a",), 3, 0), "`a` caught 3 failed calls"),
        (
            Reaction("retries", ("a",), 30, 0, 4),
            "`a` made 30 retries, of which 4 reached a server",
        ),
    ],
)
def test_reactions_are_named_only_beside_harm(reaction, text):
    for run, expected in ((steady(failed=DURING), [text]), (steady(), [])):
        (episode,) = episodes_within(run, [OUTAGE])
        assert wording.reactions(EpisodeFinding(episode, [reaction], has_struck=True)) == expected


@pytest.mark.parametrize(
    ("failed", "end", "usual", "is_bold"),
    [
        ([55], 58, None, False),
        ([53, 55, 57], 58, None, True),
        ([51, 52], 53, None, True),
        ([53, 55], 58, USUAL, True),
    ],
)
def test_stray_failures_are_bold_only_if_a_rerun_confirms_them(failed, end, usual, is_bold):
    table = card_of(steady(failed=failed), (fault(50, end),), usual).table
    assert is_strong(table.layout().rows[0][2]) == is_bold
    assert ("during" in table.subtitle) == (usual is None)


def test_headline_skips_a_percentile_that_was_zero():
    row = SimpleNamespace(degraded=["p50", "p99"], baseline=SimpleNamespace(p50=0.0, p99=0.2))
    assert ranking.leading_metric(row) == "p99"
    row.baseline.p50 = 0.001
    assert ranking.leading_metric(row) == "p50"
