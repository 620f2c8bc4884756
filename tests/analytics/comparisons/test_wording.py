"""The sentences of results that are made by hand, and what pages hide of them."""

from dataclasses import replace

import polars as pl
import pytest

from foundation_lab.analytics.comparisons.redaction import for_pages
from foundation_lab.analytics.comparisons.result import Change, Changes
from foundation_lab.lab import compare

FAILED = "Overall error rate rose from 10 % to 20 %"
SLOWER = "Overall p50 latency rose from 100 ms to 200 ms"


def change(measure="latency", before=0.1, after=0.2, **fields):
    usual = {"slice": "all requests", "conditions": {}, "low": 1.5, "high": 3, "requests": 900}
    figures = {"before": before, "after": after, "ratio": after / before}
    return Change(measure=measure, blocks=pl.DataFrame(), **(usual | figures | fields))


def result(*findings, **fields):
    usual = {"undecided": (), "overall": (), "measures": ("latency",), "columns": (), "notes": ()}
    return Changes(findings, requests=(1000, 900), **(usual | fields))


@pytest.mark.parametrize(
    ("finding", "clause", "tone"),
    [
        (change(), SLOWER, "bad"),
        (change("errors"), FAILED, "bad"),
        (
            change("tail", after=0.05, slice="the other requests"),
            "`the other requests` slow outliers fell from 10 % to 5 %",
            "good",
        ),
        (
            change("traffic", slice="team = A", conditions={"team": "A"}, noun="vote"),
            "`team = A` traffic share rose from 10 % to 20 %",
            None,
        ),
        (change("rate", 1230, 5), "Overall arrival rate fell from 1,230/s to 5/s", None),
        (change("rate", 0.01, 0.02), "Overall arrival rate rose from 36/h to 72/h", None),
    ],
)
def test_verdict_figure_and_cell_agree_on_each_measure(finding, clause, tone):
    card = result(finding)._card
    assert card.headline == f"{clause}."
    (figure,), (row,) = card.figures, card.table.layout().rows
    before, after = clause.partition(" from ")[2].split(" to ")
    arrow = "▲" if " rose " in clause else "▼"
    assert (figure.value, figure.reference, figure.tone) == (after, f"was {before}", tone)
    assert (figure.mark[0], row[2], row[2].tone) == (arrow, f"{before} → {after} {arrow}", tone)


def test_verdict_names_one_finding_and_the_table_has_all():
    card = result(*[change()] * 5, overall=(change(), change("errors", after=0.1, low=0.5)))._card
    assert card.headline == f"{SLOWER}; 4 other changes."
    assert [row[1] for row in card.table.layout().rows] == ["p50 latency"] * 5 + ["error rate"]


def test_verdict_says_what_may_be_chance():
    errors = (change("errors", low=0.5),)
    undecided = result(undecided=errors, overall=errors)._card
    assert undecided.headline == f"{FAILED}, but in a few bursts, which may be chance."
    assert (undecided.figures[0].tone, undecided.table.layout().rows[0][2][-1]) == (None, "?")
    beside = result(change(), overall=errors)._card
    assert (beside.headline, beside.details) == (
        f"{SLOWER}.",
        [f"{FAILED.lower()}, which may be chance"],
    )
    assert not result(*errors, overall=errors)._card.details


def test_a_delay_that_the_median_hides_is_not_shown_as_a_gain():
    card = result(change(after=0.09, ratio=2))._card
    assert (card.figures[0].value, card.figures[0].tone) == ("2", "bad")
    assert card.table.layout().rows[0][2].tone is None


@pytest.mark.parametrize(("after", "is_named"), [(0.159, False), (0.161, True)])
def test_doubtful_failures_are_named_from_half_as_many_more_and_one_percent(after, is_named):
    found = result(change(), overall=(change(after=9), change("errors", after=after, low=0.5)))
    sentence = "16.1 % of all requests failed instead of 10 %, but failures vary as much over time."
    assert found.sentences[1:-1] == [sentence] * is_named


def test_verdict_without_findings_counts_the_work_and_colours_no_figure():
    card = result(overall=(change(low=0.5),), noun="vote")._card
    assert card.headline == "No significant change between 1,000 votes before and 900 after."
    assert [(each.value, each.tone, each.mark) for each in card.figures] == [
        ("200 ms", None, "not significant,")
    ]
    unfit = result(measures=(), notes=("Too few.",))
    assert str(unfit) == "The two sides cannot be compared.\nCaution: Too few."


def test_pages_hide_only_the_values_of_private_columns():
    conditions, same_as = {"route": "/pay", "user": "ann"}, ("team = A", "teams = 2")
    found = result(change(conditions=conditions, same_as=same_as), change(), notes=("A note.",))
    shown = for_pages(replace(found, private_columns=("user", "team")))
    sliced, whole = shown.findings
    assert (sliced.slice, sliced.same_as) == ("route = /pay and user = ***", ("teams = 2",))
    assert sliced.conditions == {"route": "/pay", "user": "***"}
    assert (whole, shown.private_columns) == (change(), ())
    assert shown.notes == (
        "A note.",
        "The values of user may be private; keep_fields or by shows them.",
    )
    assert for_pages(found).notes == ("A note.",)


def test_sessions_are_compared_only_with_sessions_and_named_by_their_protocol():
    requests = pl.DataFrame({"sequence": range(4), "outcome": "ok", "duration": 1.0})
    votes = requests.with_columns(session_id=pl.lit("s"), protocol=pl.lit("majority_vote"))
    found = compare(votes, votes)
    assert (found.noun, "session_id" in found.columns) == ("vote", False)
    assert "votes on each side" in found.notes[0]
    with pytest.raises(ValueError, match="requests with agent sessions"):
        compare(requests, votes)
