"""The three outcomes, and the ways in which a caution reaches a reader."""

import pickle

import pandas as pd
import polars as pl
import pytest
from IPython.core.formatters import DisplayFormatter

from foundation_lab import lab
from foundation_lab.analytics.inputs.runs import stacked
from foundation_lab.analytics.results.captions import About, about_of, described
from foundation_lab.analytics.stats import decision
from foundation_lab.analytics.stats.decision import Conclusion
from foundation_lab.prose import Note

SAID = "rose from 22 ms to 4 s (not statistically significant)"
CAUTION = Note(f"the median {SAID}", decision.next_step(None))


def result_of(library, cautions=(CAUTION,)):
    about = About("windows", "Windows", "2 rows", cautions=cautions)
    return described(library.DataFrame({"time": [0.0, 1.0], "value": [1.0, 2.0]}), about)


@pytest.mark.parametrize(
    ("is_significant", "is_large", "expected"),
    [
        (True, True, "found"),
        (True, False, "found"),
        (False, True, "undecided"),
        (False, False, "not found"),
    ],
)
def test_only_a_small_effect_can_be_denied(is_significant, is_large, expected):
    assert Conclusion.of(is_significant=is_significant, is_large=is_large) == expected


def test_what_counts_as_large():
    pairs = [(1, 2), (2, 1), (0, 1), (-1, 1), (1, 1.9), (-1.9, -1), (0, 0)]
    assert [decision.is_large_change(*pair) for pair in pairs] == [True] * 4 + [False] * 3
    shares = [(0.01, 0.1), (0.001, 0.01), (0.4, 0.5)]
    assert [decision.is_large_change_of_share(*pair) for pair in shares] == [True, False, False]
    assert list(map(decision.is_large_correlation, [-0.9, 0.5])) == [True, False]


def test_only_a_simulation_is_sent_to_other_seeds(tmp_path):
    (tmp_path / "calls.csv").write_text("time,service,duration_ms\n1,db,20\n2,db,30\n")
    assert decision.next_step(lab.read(tmp_path / "calls.csv")) == "analyse a longer period"
    simulated = decision.next_step(lab.run("first_run", until=0.1))
    assert simulated == "use `lab.sweep(model, seeds=10)`"


@pytest.mark.parametrize("library", [pl, pd])
def test_a_caution_is_printed_shown_and_drawn(library):
    result = result_of(library)
    forms, _ = DisplayFormatter().format(result)
    assert forms["text/plain"].count(SAID) == forms["text/html"].count(SAID) == 1
    subtitle = lab.plot(result).layout.title.subtitle.text
    assert SAID in subtitle
    assert "lab.sweep" not in subtitle


@pytest.mark.parametrize("library", [pl, pd])
def test_other_frames_print_as_their_library_prints_them(library):
    result = result_of(library)
    for other in (result.head(1), pickle.loads(pickle.dumps(result))):
        assert SAID not in str(other)


def test_stacked_results_say_which_run_has_a_caution():
    runs = {"calm": result_of(pl, ()), "busy": result_of(pl)}
    assert [caution[:10] for caution in about_of(stacked(runs)).cautions] == ["run 'busy'"]
