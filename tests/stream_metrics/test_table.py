"""One more line in the table of metrics reaches every analysis and display."""

import json
import subprocess
import sys
from pathlib import Path

import pytest
from bs4 import BeautifulSoup

from foundation_lab.stream_metrics.metrics import QUANTILES, percentile
from tests.reporting.pages import read_table


@pytest.fixture(scope="module")
def shown():
    """Run `with_added_percentile.py`."""
    program = Path(__file__).with_name("with_added_percentile.py")
    done = subprocess.run([sys.executable, program], stdout=subprocess.PIPE, check=True)
    return json.loads(done.stdout)


def test_percentiles_ascend_and_are_named_after_their_quantiles():
    assert list(QUANTILES) == [percentile(q).name for q in sorted(QUANTILES.values())]


@pytest.mark.parametrize(
    "output", ["percentiles", "trends", "correlations", "anomalies", "cell", "terminal"]
)
def test_added_percentile_is_shown(shown, output):
    assert "p99.9" in shown[output] or "p99_9" in shown[output]


def test_added_percentile_is_in_the_overview_and_the_appendix(shown):
    appendix = shown["page"].partition('class="appendix"')[2]
    assert read_table(shown["page"], "totals")[0]["p99.9"] == shown["true value"]
    assert shown["true value"] in [row["p99.9"] for row in read_table(appendix, "durations")]


def test_only_the_report_of_an_import_loads_root_cause_analysis(shown):
    assert shown["loads investigation"] == {"healthy": False, "faulty": False, "import": True}


def test_one_row_adds_any_other_latency_to_all_tables_of_streams():
    program = Path(__file__).with_name("with_added_column.py")
    shown = json.loads(subprocess.check_output([sys.executable, program]))
    assert shown.pop("values") == pytest.approx([0.25] * 7)
    tables = BeautifulSoup(shown.pop("page"), "html.parser").select("thead")
    with_latency = [each.text for each in tables if "p50" in each.text and "p99" in each.text]
    assert len(with_latency) >= 4
    assert [each for each in (*shown.values(), *with_latency) if "fastest" not in each] == []
