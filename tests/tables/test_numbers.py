"""Numbers in tables: decimal marks, thousands, sums."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from foundation_lab.tables.files import read_table
from tests.tables.files import numbers, refusal, written

if TYPE_CHECKING:
    from pathlib import Path


@pytest.mark.parametrize(
    ("values", "separator", "read"),
    [
        (["1", "2.5", "1e3", "+4", ".5"], ",", [1, 2.5, 1000, 4, 0.5]),
        (["1.234", "2.345"], ",", [1.234, 2.345]),
        (["0.125", "1.250"], ";", [0.125, 1.25]),
        (["1.250,5", "980"], ";", [1250.5, 980]),
        (["12,5", "15,0"], ";", [12.5, 15]),
        (['"12,5"', '"15,0"'], ",", [12.5, 15]),
        (['"1,250"', "980"], ",", [1250, 980]),
        (['"1,250,000"', '"3,000"'], ",", [1_250_000, 3000]),
        (["1.250", "980"], ";", [1250, 980]),
        (["1'250.5", "980"], ";", [1250.5, 980]),
        (["1\u202f250,5", "1\u00a0000"], ";", [1250.5, 1000]),
        ([" 7 ", "8"], ",", [7, 8]),
    ],
)
def test_decimal_mark_is_detected_from_all_rows(
    tmp_path: Path, values: list[str], separator: str, read: list[float]
) -> None:
    assert numbers(tmp_path, *values, separator=separator) == read


def test_ambiguous_mark_raises_without_the_decimal_option(tmp_path: Path) -> None:
    message = refusal(numbers, tmp_path, "1.234", "2.345")
    assert "line 2: '1.234' in 'n' is ambiguous" in message
    assert "Set decimal to point or comma" in message
    assert "'1,234' in 'n' is ambiguous" in refusal(numbers, tmp_path, '"1,234"', separator=",")
    assert "'1.234' in 'n' is ambiguous" in refusal(
        numbers, tmp_path, "1.234", "980", separator="\t"
    )
    assert numbers(tmp_path, "1.234", "2.345", decimal="comma") == [1234, 2345]
    assert numbers(tmp_path, "1.234", "2.345", decimal="point") == [1.234, 2.345]


@pytest.mark.parametrize(
    ("values", "says"),
    [
        (["1", "many"], "line 3: 'many' in 'n' is not a number. Use the format 1234.5, or"),
        (["1", "n/a"], "line 3: 'n/a' in 'n' is not a number"),
        (["1", "NaN"], "line 3: nan in 'n' is not a finite number"),
        (["1", ""], "line 3: missing value in 'n'. Fill it in, or remove the row"),
        (["12,5", "1.5"], "uses a different decimal separator from other rows"),
    ],
)
def test_value_that_is_not_a_number_raises_with_its_line(
    tmp_path: Path, values: list[str], says: str
) -> None:
    assert says in refusal(numbers, tmp_path, *values)


@pytest.mark.parametrize(
    ("label", "says"),
    [
        ("Total", "line 4: the value in 'n' is labelled 'Total', so this looks like a summary"),
        ("Summe:", "line 4: the value in 'n' is labelled 'Summe:'"),
        ("Gesamtergebnis", "line 4: the value in 'n' is labelled 'Gesamtergebnis'"),
        ("", "line 4: 5 in 'n' is the sum of the rows above. Remove the row"),
    ],
)
def test_sum_below_the_table_raises(tmp_path: Path, label: str, says: str) -> None:
    path = tmp_path / "day.csv"
    path.write_text(f"k,n\na,2\nb,3\n{label},5\n")
    assert says in refusal(lambda: read_table(path, ["n"]).numbers("n", "column"))


def test_sum_below_a_single_column_raises(tmp_path: Path) -> None:
    path = written(tmp_path, "n\n0.5\n1.25\n0.75\n2\n4.5\n")
    assert "line 6: 4.5 in 'n' is the sum of the rows above" in refusal(
        lambda: read_table(path, ["n"]).numbers("n", "column")
    )


@pytest.mark.parametrize("timeout", ["120", "300", "600"])
def test_timeout_beside_three_decimals_is_no_sign_of_thousands(tmp_path, timeout):
    assert "is ambiguous" in refusal(numbers, tmp_path, timeout, "1.250", "95.125", timeout)
