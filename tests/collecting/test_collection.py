"""A collection from its command to the saved recording."""

import signal
import subprocess
import sys
import threading
from contextlib import contextmanager, suppress
from http.client import HTTPException
from itertools import count

import pytest

from foundation_lab import Recording, formats, lab
from foundation_lab.alerting import PatternRule
from foundation_lab.collecting import collection
from foundation_lab.collecting.environment import notes_on_environment
from foundation_lab.output import reservation
from tests.collecting.senders import sender
from tests.collecting.sending import PROTOBUF, in_protobuf, post


@contextmanager
def command_line(*arguments, folder):
    command = [sys.executable, "-m", "foundation_lab.cli", "collect", "--no-report", *arguments]
    pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
    with subprocess.Popen(
        command, cwd=folder, text=True, start_new_session=True, **pipes
    ) as process:
        try:
            yield process
        finally:
            process.kill()


def test_recording_exit_code_and_alerts_are_returned(tmp_path):
    rules, notes = [PatternRule(name="any", event="request.finished", quiet_period=2)], []
    done = lab.collect(sender("sys.exit(7)"), out=tmp_path / "shop", rules=rules, note=notes.append)
    assert (done.exit_code, done.recording.facts.name) == (7, "shop")
    assert len(Recording.load(done.folder).calls) == 1
    assert notes == ["12:00:00 UTC firing: any", "12:00:02 UTC resolved: any"]
    assert [each.name for each in tmp_path.iterdir()] == ["shop"]


@pytest.mark.parametrize(
    ("given", "used"),
    [("parentbased_traceidratio", "parentbased_always_on"), ("always_off", "always_on")],
)
def test_sampler_of_the_environment_is_replaced_with_a_note(tmp_path, monkeypatch, given, used):
    monkeypatch.setenv("OTEL_TRACES_SAMPLER", given)
    notes, check = [], f"assert os.environ['OTEL_TRACES_SAMPLER'] == {used!r}"
    done = lab.collect(sender(check), out=tmp_path / "shop", note=notes.append)
    said = f"OTEL_TRACES_SAMPLER={given} is replaced by {used}, to record all requests"
    assert (done.exit_code, notes) == (0, [f"note: {said}"])
    assert said in done.recording.facts.notes


@pytest.mark.parametrize(
    ("variables", "command", "words"),
    [
        ({"OTEL_TRACES_SAMPLER": "traceidratio"}, "", "if the application has it too"),
        ({}, "env OTEL_TRACES_SAMPLER=traceidratio app", "its own sampler, traceidratio"),
        ({}, "opentelemetry-instrument --traces_sampler xray app", "its own sampler, xray"),
        ({"JAVA_TOOL_OPTIONS": "-Dotel.traces.sampler=always_off"}, "java", "its own sampler"),
        ({"OTEL_SDK_DISABLED": "TRUE"}, "app", "sends nothing"),
        ({"OTEL_TRACES_EXPORTER": "zipkin"}, "app", "no traces here"),
        ({"OTEL_CONFIG_FILE": "otel.yaml"}, "app", "from that file"),
    ],
)
def test_settings_that_may_keep_traces_back_get_a_note(monkeypatch, variables, command, words):
    monkeypatch.setenv("OTEL_TRACES_SAMPLER", "parentbased_always_on")
    assert not list(notes_on_environment(["app"]))
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    (note,) = notes_on_environment(command.split())
    assert words in note


def test_nothing_of_an_earlier_collection_is_replaced(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    left = tmp_path / "runs/collected.received/000001.pb"
    left.parent.mkdir(parents=True)
    left.write_text("earlier")
    notes = []
    folders = [lab.collect(sender(), note=notes.append).folder.name for _ in range(2)]
    assert folders == ["collected", "collected-2"]
    assert left.read_text() == "earlier"
    assert "earlier collection" in notes[0]
    with pytest.raises(FileExistsError):
        lab.collect(sender(), out="runs/collected")


def test_requests_remain_if_a_part_cannot_be_read(tmp_path):
    done = lab.collect(sender("", {"name": "no id"}), out=tmp_path / "shop", note=len)
    assert "has no id" in done.recording.facts.unread[0]
    assert (tmp_path / "shop.received").is_dir()


def test_requests_that_remain_after_ctrl_c_count_as_saved(tmp_path, monkeypatch):
    def interrupt(*_):
        raise KeyboardInterrupt

    monkeypatch.setattr(collection, "_save", interrupt)
    with pytest.raises(KeyboardInterrupt):
        lab.collect(sender(), out=tmp_path / "shop", note=len)
    assert reservation.placed[-1] == tmp_path / "shop.received"


def test_silent_command_is_stopped_in_time_and_gets_a_warning(tmp_path):
    notes, waits = [], [sys.executable, "-S", "-c", "import threading; threading.Event().wait()"]
    done = lab.collect(waits, out=tmp_path / "shop", until=0.01, note=notes.append)
    assert done == (None, None, 0, [])
    assert "no telemetry arrived" in notes[0]
    assert not list(tmp_path.iterdir())


def test_unknown_command_leaves_nothing(tmp_path):
    with pytest.raises(FileNotFoundError, match="cannot be run"):
        lab.collect([tmp_path / "absent"], out=tmp_path / "shop")
    assert not list(tmp_path.iterdir())


@pytest.mark.skipif(sys.platform == "win32", reason="it sends signals")
def test_signal_goes_to_the_command_and_the_recording_is_saved(tmp_path):
    with command_line("--out", "shop", "--", *sender("input()"), folder=tmp_path) as process:
        assert process.stdout.readline() == "200\n"
        process.send_signal(signal.SIGTERM)
        assert process.wait() == 128 + signal.SIGTERM
    assert len(Recording.load(tmp_path / "shop")) == 1


def stream(url, acknowledged, enough):
    with suppress(OSError, HTTPException):
        for number in count():
            if post(url, in_protobuf(number, spans=200), PROTOBUF) == 200:
                acknowledged.append(f"batch {number}")
            if len(acknowledged) > 10:
                enough.set()
    enough.set()


@pytest.mark.filterwarnings("ignore::foundation_lab.formats.NotAllRead")
def test_acknowledged_requests_survive_kills(tmp_path):
    expected = {}
    for folder in ("shop.received", "shop-2.received"):
        with command_line("--out", "shop", "--port", "0", folder=tmp_path) as process:
            line = next(each for each in process.stderr if "http://" in each)
            url, expected[folder] = line.split(" at ")[1].split(";")[0], []
            enough = threading.Event()
            client = threading.Thread(target=stream, args=(url, expected[folder], enough))
            client.start()
            enough.wait()
        client.join()
    for folder, batches in expected.items():
        found = dict(formats.read(tmp_path / folder).calls["operation"].value_counts().rows())
        assert len(batches) > 10
        assert {found.get(each) for each in batches} == {200}
