"""Folders and patterns stand for their files."""

import pytest

from foundation_lab import formats
from tests.formats import random_traces
from tests.formats.samples import write_lines
from tests.platforms import link

SPANS = random_traces.random_spans(2, 12)
LINES = random_traces.otlp_lines(SPANS)


@pytest.fixture
def folder(tmp_path):
    (tmp_path / "monday" / "late").mkdir(parents=True)
    for number, line in enumerate(LINES, start=8):
        below = "late" if number > 11 else ""
        write_lines(tmp_path / "monday" / below / f"part{number}.json", line)
    return tmp_path / "monday"


def test_a_folder_gives_its_name_and_the_files_below_it(folder):
    write_lines(folder / ".part8.json.swp", "of an editor")
    recording = formats.read(folder)
    recording.save(folder / "saved")
    assert (recording.facts.name, len(recording.calls)) == ("monday", len(SPANS))
    assert f"and {len(LINES) - 1} more files: JSON of OpenTelemetry" in recording.describe()
    assert formats.read(folder).digest == recording.digest


def test_a_pattern_gives_its_files_with_numbers_in_order(folder):
    recording = formats.read(folder / "part*.json")
    assert recording.facts.files == tuple(str(folder / f"part{n}.json") for n in (8, 9, 10, 11))
    assert recording.facts.name == "monday"


def test_a_name_with_brackets_is_not_a_pattern(tmp_path):
    assert len(formats.read(write_lines(tmp_path / "traces[1].json", *LINES)).calls) == len(SPANS)


def test_a_file_in_a_folder_that_is_not_telemetry_is_listed(folder):
    write_lines(folder / "README", "These traces were collected on a Monday.")
    with pytest.warns(formats.NotAllRead, match="README: the whole file: unknown format"):
        assert len(formats.read(folder).calls) == len(SPANS)


def test_a_pattern_or_a_folder_without_files_is_refused(tmp_path):
    with pytest.raises(FileNotFoundError, match="matches this name or pattern"):
        formats.read(tmp_path / "*.json")
    with pytest.raises(IsADirectoryError, match="contains no files"):
        formats.read(tmp_path)


def test_a_file_that_is_given_twice_is_read_once(tmp_path):
    line = '::1 - - [02/Mar/2026:12:00:01 +0000] "GET /cart HTTP/1.1" 200 612 0.250'
    log = write_lines(tmp_path / "shop.log", line)
    link(tmp_path / "current", log)
    assert len(formats.read(tmp_path, tmp_path / "*.log", log).calls) == 1


def test_a_client_and_a_server_of_zipkin_may_share_an_id_across_files(tmp_path):
    def span(service, kind, own, parent, depth):
        ids = {"traceId": "a" * 32, "id": own * 16, "parentId": parent and parent * 16}
        times = {"timestamp": 1_772_452_800 * 10**6 + depth, "duration": 100 - 2 * depth}
        return ids | {"localEndpoint": {"serviceName": service}, "kind": kind} | times

    shop = [span("shop", "SERVER", "1", None, 0), span("shop", "CLIENT", "2", "1", 1)]
    stock = [span("stock", "SERVER", "2", "1", 2), span("stock", "CLIENT", "3", "2", 3)]
    apart = formats.read(write_lines(tmp_path / "a", shop), write_lines(tmp_path / "b", stock))
    assert apart.calls["parent"].to_list() == [1, 2, 3, None]
    assert apart.digest == formats.read(write_lines(tmp_path / "c", shop + stock)).digest
