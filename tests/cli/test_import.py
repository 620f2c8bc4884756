"""``foundation-lab import`` with options for several files and for metrics."""

import io
import signal

import pytest

from foundation_lab import formats
from foundation_lab.cli.app import clean_exit_on_termination
from foundation_lab.errors import InvalidFile
from foundation_lab.recording.recording import Recording
from tests.cli.running import command_line, names, process, refused
from tests.formats import random_traces
from tests.formats.samples import write_lines
from tests.platforms import needs


def test_options_apply_to_all_files(tmp_path):
    (tmp_path / "a.log").write_text('::1 - - [02/Mar/2026:12:00:00 +0000] "GET /" 503 0 2500')
    (tmp_path / "cpu").write_text("time,value\n2026-03-02 12:00:09,1\n")
    done = command_line(
        "import", "a.log", "cpu", "--set", "unit=us", "--no-report", folder=tmp_path
    )
    assert "1 call of 1 service, 1 sample of 1 metric" in done.stderr
    assert "median 2.5 ms" in done.stderr


def test_table_can_be_imported_as_series(tmp_path):
    (tmp_path / "a.csv").write_text("time,latency\n2026-03-02 12:00:09,1\n")
    assert "--series" in refused(command_line("import", "a.csv", folder=tmp_path))
    assert command_line("import", "a.csv", "--series", folder=tmp_path).returncode == 0
    assert Recording.load(tmp_path / "runs/a").counts == {"metric.sample": 1}
    assert (tmp_path / "runs/a/report.html").is_file()


def access_log():
    lines = (
        f'::1 - - [02/Mar/2026:12:00:{n:02} +0000] "GET /" {404 if n % 2 else 200} 0 rt=0.020\n'
        for n in range(40)
    )
    return "".join(lines)


def test_standard_input_is_imported(tmp_path, monkeypatch):
    monkeypatch.setattr("sys.stdin", io.StringIO(access_log()))
    done = command_line("import", "-", "--set=client_errors=error", "--no-report", folder=tmp_path)
    assert "failed: 20 of 40" in done.stderr
    assert Recording.load(tmp_path / "runs/stdin").facts.files == ("stdin",)


def test_learn_reads_standard_input_with_the_options_of_import(tmp_path, monkeypatch):
    learned = []

    def learn(recording, **_):
        learned.append(recording.calls["outcome"].to_list().count("error"))
        raise InvalidFile("enough")

    monkeypatch.setattr("foundation_lab.lab.learn", learn)
    for options in ((), ("--set", "client_errors=error")):
        monkeypatch.setattr("sys.stdin", io.StringIO(access_log()))
        command_line("learn", "-", *options, folder=tmp_path)
    assert learned == [0, 20]


def test_learn_refuses_options_for_a_saved_recording(tmp_path):
    done = command_line("learn", "shop", "--set", "unit=ms", folder=tmp_path)
    assert "--set only applies when reading files" in refused(done)


def test_a_folder_is_imported_by_period_and_sample(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "monday").mkdir()
    lines = random_traces.otlp_lines(random_traces.random_spans(1))
    write_lines(tmp_path / "monday" / "traces.jsonl", *lines)
    period = {"start": "2026-03-02T12:00:10", "end": "2026-03-02T12:00:30"}
    options = [f"--{name}={time}" for name, time in period.items()]
    result = command_line(
        "import", "monday", *options, "--sample-rate=0.5", "--no-report", folder=tmp_path
    )
    assert result.returncode == 0, result.stderr
    expected = formats.read("monday", sample_rate=0.5, **period)
    assert Recording.load("runs/monday").digest == expected.digest != formats.read("monday").digest


@pytest.mark.parametrize(
    ("option", "message"),
    [
        ("--start=noon", "--start 'noon' is not a valid time"),
        ("--sample-rate=10", "--sample-rate 10"),
    ],
)
def test_a_wrong_period_or_sample_is_refused_without_a_traceback(tmp_path, option, message):
    (tmp_path / "calls.csv").write_text("start,duration_s\n1,0.2\n")
    assert message in refused(command_line("import", "calls.csv", option, folder=tmp_path))


@pytest.mark.parametrize(
    ("name", "handler", "code", "left"),
    [
        ("SIGTERM", "SIG_DFL", 143, []),
        pytest.param("SIGHUP", "SIG_DFL", 129, [], marks=needs("signal.SIGHUP")),
        pytest.param("SIGHUP", "SIG_IGN", 0, ["a"], marks=needs("signal.SIGHUP")),  # as with nohup
    ],
)
def test_signal_to_stop_leaves_no_scratch_folder(name, handler, code, left, tmp_path):
    (tmp_path / "a.log").write_text(access_log())
    program = (
        "import signal, foundation_lab.formats.large.importing as large\n"
        f"signal.signal(signal.{name}, signal.{handler})\n"
        "large.IN_MEMORY, restaged = 0, large.restaged\n"
        f"large.restaged = lambda *given: signal.raise_signal(signal.{name}) or restaged(*given)\n"
    )
    arguments = ("import", "a.log", "--no-report", "--workers=0")
    done = process(*arguments, folder=tmp_path, prepared=program)
    assert (done.returncode, names(tmp_path / "runs")) == (code, left)
    assert left or done.stderr == "terminated: nothing was saved\n"


def test_second_signal_to_stop_ends_a_command_at_once(capsys):
    before = signal.signal(signal.SIGTERM, signal.SIG_DFL)
    handlers = []

    def command():
        with clean_exit_on_termination():
            try:
                signal.getsignal(signal.SIGTERM)(signal.SIGTERM, None)
            finally:
                handlers.append(signal.getsignal(signal.SIGTERM))

    try:
        with pytest.raises(SystemExit, match="143"):
            command()
    finally:
        signal.signal(signal.SIGTERM, before)
    assert handlers == [signal.SIG_DFL]
    assert capsys.readouterr().err.startswith("terminated: ")
