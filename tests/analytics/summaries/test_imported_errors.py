"""The errors of imported calls in a summary."""

import pytest

from foundation_lab import formats
from foundation_lab.reporting import summarise

LINE = '::1 - - [02/Mar/2026:12:00:{:02} +0000] "GET / HTTP/1.1" {} 5\n'


def test_only_failed_calls_are_listed_with_their_first_and_last_time(tmp_path):
    statuses = [200, 404, 500, 200, 404, 500, 200]
    log = tmp_path / "web.log"
    log.write_text("".join(LINE.format(second, status) for second, status in enumerate(statuses)))

    (group,) = summarise(formats.read(log)).failures.groups

    assert (group.error, group.count) == ("HTTP 500", 2)
    assert (group.first, group.last) == pytest.approx((2, 5))
