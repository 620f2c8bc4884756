"""An import says what it has left out or guessed.

The tests of each format assert the cautions that belong to their subjects. These are the others.
"""

import json

import pytest

from foundation_lab import formats
from foundation_lab.formats.contents import MOST
from tests.formats.samples import write_lines

DAY = "2026-03-02"
NOON = 1_772_452_800
STARTED = f"{DAY} 12:00:00 INFO started"
TRACEBACK = ["Traceback (most recent call last):", '  File "shop.py", line 1', "KeyError: 7"]
SPAN_OF_ELASTIC = {
    "@timestamp": f"{DAY}T12:00:00Z",
    "processor": {"event": "transaction"},
    "service": {"name": "shop"},
    "trace": {"id": "a"},
    "transaction": {"id": "b", "name": "GET /", "duration": {"us": 1500}},
}


def in_json(*records):
    return [json.dumps(each) for each in records]


def audited(stage):
    """Return an event of the audit log of Kubernetes."""
    return {
        "kind": "Event",
        "apiVersion": "audit.k8s.io/v1",
        "auditID": "a",
        "stage": stage,
        "verb": "get",
        "requestURI": "/api/v1/pods",
        "responseStatus": {"code": 200},
        "requestReceivedTimestamp": f"{DAY}T12:00:00.100000Z",
        "stageTimestamp": f"{DAY}T12:00:00.200000Z",
    }


CAUTIONS = {
    "lines before the first record, left out: 1": ["Welcome", STARTED, STARTED, STARTED],
    "lines that continue a record: 3": [STARTED, STARTED, STARTED, *TRACEBACK],
    "lines that continue a record: 2": in_json(
        *({"time": f"{DAY}T12:00:00Z", "log": each} for each in [STARTED, *TRACEBACK])
    ),
    "lines with the prefix of Docker Compose": [f"web-1  | {STARTED}"] * 3,
    "lines left out because they lack the prefix: 1": [
        "Attaching to web-1",
        *[f"web-1  | {STARTED}"] * 9,
    ],
    "services were taken from container, pod": [f"[pod/web-0/app] {STARTED}"] * 3,
    "services were taken from kubernetes.container_name": in_json(
        {"time": f"{DAY}T12:00:00Z", "message": "up", "kubernetes": {"container_name": "web"}}
    ),
    "the records name no service, so the service is named after the file": [STARTED],
    "times without a zone were read as UTC (set time_zone if wrong)": [STARTED],
    "the column 'text' was read as message": ["time,level,text", f"{DAY}T12:00:00Z,INFO,it is up"],
    "the times in 'time' have 2 forms, and each was read": [
        "time,duration_ms",
        f"{DAY}T12:00:00Z,5",
        f"{NOON + 1},7",
    ],
    "BST read as in Europe/London (set time_zone for Asia/Dhaka)": [
        "time,duration_ms",
        "2026-07-02 12:00:00 BST,5",
    ],
    "the durations are left out, as most calls are too short for times in whole seconds": [
        "start,end",
        *(f"{DAY}T12:00:{second}Z,{DAY}T12:00:{second}Z" for second in range(10, 20)),
    ],
    "rows left out because stage is not ResponseComplete or Panic: 1": in_json(
        audited("RequestReceived"), audited("ResponseComplete")
    ),
    "documents with metrics, left out: 1": in_json(
        SPAN_OF_ELASTIC, {"@timestamp": f"{DAY}T12:00:00Z", "processor": {"event": "metric"}}
    ),
}
"""For each caution, the lines of a file that needs it."""


@pytest.mark.parametrize("caution", CAUTIONS)
def test_import_states_its_caution(tmp_path, caution):
    recording = formats.read(write_lines(tmp_path / "shop", *CAUTIONS[caution]))
    assert caution in recording.describe()


@pytest.mark.parametrize(
    ("values", "caution"),
    [(["20 ms", "1.5 s"], "'used' is in seconds"), (["900 MiB", "1.1 GiB"], "'used' is in B")],
)
def test_table_of_metrics_states_the_unit_that_its_values_were_converted_to(
    tmp_path, values, caution
):
    rows = (f"{DAY}T12:0{minute}:00Z,{value}" for minute, value in enumerate(values))
    recording = formats.read_series(write_lines(tmp_path / "shop.csv", "time,used", *rows))
    assert caution in recording.describe()


def test_unread_parts_that_are_not_listed_are_counted(tmp_path):
    rows = [f"{NOON}.5,5"] * 1000 + ["never,5"] * (MOST + 7)
    with pytest.warns(formats.NotAllRead):
        recording = formats.read(write_lines(tmp_path / "shop.csv", "time,duration_ms", *rows))
    assert recording.facts.unread[MOST:] == (f"{MOST + 7} items in total were not read",)


def test_call_far_from_all_others_is_doubted(tmp_path):
    times = [NOON - 86_400, *range(NOON, NOON + 300)]
    path = write_lines(tmp_path / "shop.csv", "time,duration_ms", *(f"{at}.5,5" for at in times))
    with pytest.warns(
        formats.DoesNotFit, match="if a clock was wrong, select that period with start"
    ):
        formats.read(path)
