"""The rows of a file, and the memory that their import needs, as estimated from its beginning."""

import pytest

from foundation_lab.formats.large.estimate import size_of


@pytest.mark.parametrize(
    ("row", "rows", "memory"),
    [
        pytest.param(b'{"startTimeUnixNano":1}'.ljust(600), 10, 13_200, id="spans"),
        pytest.param(b"GET /".ljust(99) + b"\n", 10, 3_400, id="lines"),
        pytest.param(b"\0" * 100, 10, 7_200, id="binary spans"),
        pytest.param(b'{"a":1}'.ljust(100), 0, 4_000, id="one document"),
    ],
)
def test_memory_grows_with_the_rows_and_the_bytes_of_a_file(tmp_path, row, rows, memory):
    (path := tmp_path / "data").write_bytes(row * 10)
    assert size_of(path) == pytest.approx((10 * len(row), rows, memory))
