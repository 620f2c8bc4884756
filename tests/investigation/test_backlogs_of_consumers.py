"""Each consumer has its own backlog. A message is sent in every second, and 60 in all."""

import pytest

from foundation_lab import lab
from tests.formats.span_writers import Spans


def investigated(folder, handled):
    """Return the result, given the numbers of the messages for each consumer and queue."""
    spans = Spans()
    for now in range(60):
        request = spans.add("shop", "POST /", "server", (now, now + 0.5))
        sent = spans.add("shop", "send", "producer", (now, now + 0.25), request)
        for (service, queue), numbers in handled.items():
            if now in numbers:
                spans.add(service, f"process {queue}", "consumer", (now + 0.3, now + 0.4), sent)
    return lab.investigate(spans.read(folder))


def test_a_backlog_ends_with_the_last_skipped_message_and_names_only_its_queues(tmp_path):
    found = investigated(
        tmp_path,
        {
            ("mailer", "news"): range(60),
            ("mailer", "bills"): range(30),
            ("mailer", "offers"): range(30),
            ("packer", "orders"): [*range(15), *range(27, 60)],
        },
    )
    assert found.incidents["service", "start", "end"].rows() == [
        ("mailer", 30.25, 59.5),
        ("packer", 15.25, 26.25),
    ]
    assert found.incidents["requests"][1] == 12
    assert "(process bills; process offers)" in found.backlog
    assert "these subscriptions after 12:00:29.400" in found.reason_for("mailer")
    assert "began at 12:00:15.250" in found.overdue
    assert sorted(found.services["service"]) == ["mailer", "packer", "shop"]


@pytest.mark.parametrize(("last_end", "has_stopped"), [(39, True), (41, False)])
def test_a_consumer_has_stopped_if_it_was_silent_for_half_of_its_backlog(
    last_end, has_stopped, tmp_path
):
    spans = Spans()
    for now in range(42):
        sent = spans.add("shop", "send", "producer", (now / 2, now / 2 + 0.01))
        if now < 40:
            end = last_end if now == 20 else now / 2 + 0.2
            spans.add("mailer", "process", "consumer", (now / 2 + 0.1, end), sent)
    spans.add("shop", "GET /", "server", (59, 60))
    found = lab.investigate(spans.read(tmp_path))
    assert found.backlog.startswith("2 messages for mailer were")
    assert ("no message" in found.reason_for("mailer")) == has_stopped
