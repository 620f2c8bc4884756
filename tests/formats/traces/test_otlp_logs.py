"""Log records with an event name become events, as `telemetry.emit` makes them in a simulation."""

import pytest

from foundation_lab import Recording, formats
from tests.formats.samples import MS, NOON, attributes, of_service, write_lines


@pytest.fixture
def read(tmp_path):
    def of_records(*events, **options):
        records = [
            {"timeUnixNano": NOON + n * MS, "eventName": name, "attributes": attributes(fields)}
            for n, (name, fields) in enumerate(events)
        ]
        line = {"resourceLogs": [of_service("shop", logRecords=records)]}
        return formats.read(write_lines(tmp_path / "events.json", line), **options)

    return of_records


@pytest.mark.parametrize("options", [{}, {"workers": 0}], ids=["in memory", "in parts"])
def test_fields_keep_their_types_in_a_saved_recording(read, tmp_path, options):
    paid = [{"amount": 9, "new": True, "code": 7}, {"amount": 0.5, "code": "x", "time": "noon"}]
    recording = read(*(("shop.paid", fields) for fields in paid), ("shop.left", {}), **options)
    recording = Recording.load(recording.save(tmp_path / "saved"))
    assert recording.counts == {"log.record": 3, "shop.left": 1, "shop.paid": 2}
    rows = recording.frame("shop.paid", ["time", "amount", "new", "code", "attributes.time"]).rows()
    assert rows == [(0, 9, True, "7", None), (0.001, 0.5, None, "x", "noon")]
    assert "events: shop.left (1), shop.paid (2)" in recording.facts.notes


@pytest.mark.parametrize(
    "name", ["paid", "../a.b", "call.finished", "foundation.request.finished", "a." + "b" * 300]
)
def test_name_that_cannot_be_an_event_gives_only_a_log_record(read, name):
    assert read((name, {})).counts == {"log.record": 1}


def test_secrets_in_fields_are_left_out(read):
    recording = read(("shop.login", {"password": "hunter2", "url": "/in?token=hunter2"}))
    assert recording.frame("shop.login").row(0)[-1] == "/in"
    assert "password" not in recording.frame("shop.login")
