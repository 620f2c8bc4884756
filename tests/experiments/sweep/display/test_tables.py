"""The tables that the cells of a notebook show."""

import numpy as np
from bs4 import BeautifulSoup

from foundation_lab import lab
from foundation_lab.recording.aggregates.sketch import Sample
from tests.experiments.made_up import results_of, simulated


def cells(html):
    rows = BeautifulSoup(html, "html.parser").select("tr")
    return [[cell.text for cell in row.select("th, td")] for row in rows]


def test_cell_of_a_sweep_has_units_and_marks():
    first, second = simulated(success=0.158, mean=1.31), simulated(success=0.16, mean=0.014)
    shown = results_of([first], [second], chosen=["success", "mean"])._repr_html_()
    assert cells(shown)[3:] == [
        ["metric", "setting", "estimate", "difference"],
        ["success", "n=0", "15.8 %", ""],
        ["", "n=1", "16 %", "+0.2 %"],
        ["mean", "n=0", "1.31 s", ""],
        ["", "n=1", "14 ms", "-1.3 s ▼ 94×"],
    ]
    assert "seeds=20" in shown
    assert "differs from the first row by more than 5 percentage points" in shown


def test_single_runs_have_their_exact_percentile_and_not_that_of_the_sketch():
    def run(p99):
        outcome = simulated(p99=p99)
        outcome.samples = {"latency": Sample.of(np.linspace(0, 4.1, 100))}
        return outcome

    shown = results_of([run(4.14)], [run(4.04)], chosen=["p99"])._repr_html_()
    assert cells(shown)[4:] == [["p99", "n=0", "4.14 s", ""], ["", "n=1", "4.04 s", "-100 ms"]]


def test_cell_of_a_search_has_units():
    def model(seed, size):
        return {"success": size / 4}

    found = lab.find(model, "size", [3], at_least={"success": 0.5}, workers=0, progress=False)
    assert cells(found._repr_html_())[1][:3] == ["3", "success", "75 % [75, 75]"]


def test_long_table_shows_the_first_settings_of_each_metric():
    runs = [[simulated(success=1, mean=1)]] * 26
    rows = cells(results_of(*runs, chosen=["success", "mean"])._repr_html_())[26:]
    assert [row[1] for row in rows] == [f"n={n}" for n in range(24)] * 2
