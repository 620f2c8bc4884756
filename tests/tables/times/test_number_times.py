"""Where numbers stop being elapsed seconds, and become years, dates or days of a spreadsheet."""

import pytest

from foundation_lab.errors import InvalidFile
from foundation_lab.tables.files import read_table
from foundation_lab.tables.parse_options import ParseOptions
from tests.tables.files import written

DAY = 86_400


@pytest.fixture
def read(tmp_path):
    """Return a function that gives the seconds between two rows and if they are dates, or "?"."""

    def read(*numbers, heading="time", **options):
        path = written(tmp_path, "\n".join([f"{heading},n", *(f"{each},1" for each in numbers)]))
        try:
            times = read_table(path, [heading], ParseOptions(**options)).times(heading, "column")
        except InvalidFile:
            return "?"
        return round(times.seconds[1] - times.seconds[0], 6), times.dated

    return read


@pytest.mark.parametrize(
    ("numbers", "expected"),
    [
        ((473_385_600, 473_385_601), (1, False)),
        ((473_385_601, 473_385_602), (1, True)),
        ((100_000_000, 1_000_000_000), (900_000_000, False)),
        ((99_999_999, 1_000_000_000), "?"),
        ((1899, 1900), (1, False)),
        ((1900, 1901), "?"),
        ((2098, 2099), "?"),
        ((2099, 2100), (1, False)),
        ((19690101, 19690102), (1, False)),
        ((19700101, 19700102), (DAY, True)),
        ((20990101, 20990102), (DAY, True)),
        ((21000101, 21000102), (1, False)),
    ],
)
def test_size_tells_elapsed_seconds_from_instants_years_and_dates(read, numbers, expected):
    assert read(*numbers) == expected


@pytest.mark.parametrize(
    ("numbers", "expected"),
    [((202603, 202604), (3600, False)), ((19990302, 19990303), (DAY, True))],
)
def test_heading_of_a_period_stands_above_dates_only_if_they_have_a_day(read, numbers, expected):
    assert read(*numbers, heading="hour") == expected


@pytest.mark.parametrize(
    ("numbers", "are_seconds"),
    [
        pytest.param((40000, 40060), True, id="whole minutes apart"),
        pytest.param((40000, 40061), False, id="two months apart"),
        pytest.param((40000, 40031), False, id="a month apart"),
        pytest.param((40000.5, 40032.5), True, id="over a month apart, with a fraction"),
        pytest.param((40000.5, 40027.5), False, id="less than a month apart, with a fraction"),
        pytest.param((32873, 32876), True, id="before 1990"),
        pytest.param((32874, 32877), False, id="in 1990"),
        pytest.param((54786, 54789), True, id="in 2050"),
        pytest.param((40000.1234567, 40002.7654321), True, id="fine times, days apart"),
        pytest.param((40000.1234567, 40000.7654321, 40730.1), False, id="fine times in two years"),
        pytest.param((40000.1234567, 40000.7654321, 40730.2), True, id="in over two years"),
    ],
)
def test_numbers_that_may_be_days_are_seconds_only_if_days_are_implausible(
    read, numbers, are_seconds
):
    assert read(*numbers) == ((round(numbers[1] - numbers[0], 6), False) if are_seconds else "?")


@pytest.mark.parametrize(
    ("seconds", "decimals", "expected"),
    [(60.4, 9, 60), (60.6, 9, 60.6), (7, 5, 7), (7.25, 9, 7.25)],
)
def test_day_numbers_are_rounded_to_the_minute_or_second_that_they_stand_for(
    read, seconds, decimals, expected
):
    later = f"{46083 + seconds / DAY:.{decimals}f}"
    assert read(46083, later, 46083.25, time_unit="days")[0] == expected
