"""The command line: output, exit codes and files."""

from __future__ import annotations

import json
import os
import re
import signal
import subprocess
import sys
from pathlib import Path
from typing import TYPE_CHECKING, Any
from unittest import mock

import polars as pl
import pytest
import typer

from foundation_lab import __version__, lab
from foundation_lab._core import DESCRIPTION
from foundation_lab.cli import app
from foundation_lab.recording.aggregates.aggregates import Aggregates
from foundation_lab.recording.recording import Recording
from foundation_lab.services import Backend
from foundation_lab.telemetry import catalogue
from tests.cli.running import ROOT, command_line, names, process, refused
from tests.platforms import WINDOWS, not_on_windows
from tests.scenario.shop import SHOP, quiet_shop, shop

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from contextlib import AbstractContextManager

COMMANDS = sorted(
    command.name or getattr(command.callback, "__name__", "") for command in app.registered_commands
)
NO_SPACE = f"No space left on device (os error {112 if WINDOWS else 28})"
HEAVY = {"httpx", "jinja2", "numpy", "pandas", "plotly", "polars", "pyarrow", "scipy", "simpy"}


@pytest.fixture(scope="module")
def path(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return shop(tmp_path_factory.mktemp("scenarios"))


@pytest.fixture(scope="module")
def recording(tmp_path_factory: pytest.TempPathFactory) -> Recording:
    """A short run, in which an outage opens the breaker."""
    early_outage = ("start: 20, duration: 5", "start: 1, duration: 2")
    return lab.run(quiet_shop(tmp_path_factory.mktemp("early"), early_outage), until=5)


@pytest.fixture(scope="module")
def saved(recording: Recording, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A saved recording, shared by tests that do not change it."""
    return recording.save(tmp_path_factory.mktemp("runs") / "shop")


@pytest.fixture
def copy(recording: Recording, tmp_path: Path) -> Path:
    """A saved recording that a test may change."""
    return recording.save(tmp_path / "copy")


# Help


def test_version_is_printed(tmp_path: Path) -> None:
    assert process("--version", folder=tmp_path) == (0, f"{__version__} ({DESCRIPTION})\n", "")


def test_help_lists_every_command(tmp_path: Path) -> None:
    done = command_line("--help", folder=tmp_path)
    assert done.returncode == 0
    assert all(re.search(rf"\b{command}\b", done.stdout) for command in COMMANDS)


@pytest.mark.parametrize("command", COMMANDS)
def test_every_command_has_help_with_an_example(command: str, tmp_path: Path) -> None:
    done = command_line(command, "--help", folder=tmp_path)
    assert done.returncode == 0
    assert re.search(rf"Examples?:\s+foundation-lab {command}\b", done.stdout)


def test_help_explains_every_parameter_and_names_its_value() -> None:
    commands = typer.main.get_command(app).commands
    every = {(name, each.name): each for name in commands for each in commands[name].params}
    assert [key for key, each in every.items() if not each.help] == []
    with_values = {key for key, each in every.items() if not getattr(each, "is_flag", False)}
    with_choices = {("learn", "form"), ("export", "form"), ("run", "keep")}  # These are listed.
    assert {key for key in with_values if not every[key].metavar} == with_choices


@pytest.mark.parametrize(
    "arguments",
    [("bogus",), ("run",), ("run", "x.yaml", "--bogus"), ("run", "x.yaml", "--until", "soon")],
    ids=" ".join,
)
def test_wrong_usage_exits_with_2_and_refers_to_help(
    arguments: tuple[str, ...], tmp_path: Path
) -> None:
    done = command_line(*arguments, folder=tmp_path)
    assert done.returncode == 2
    assert done.stdout == ""
    assert "--help" in done.stderr


@pytest.mark.parametrize(
    "arguments",
    [("--help",), ("events", "--json"), ("schema",)],
    ids=" ".join,
)
def test_light_commands_import_no_heavy_modules(arguments: tuple[str, ...], tmp_path: Path) -> None:
    program = "import atexit, sys\natexit.register(lambda: print(*sys.modules, file=sys.stderr))\n"
    done = process(*arguments, folder=tmp_path, prepared=program)
    assert done.returncode == 0
    imported = set(done.stderr.split())
    allowed = {"simpy", "polars", "numpy", "scipy"} if arguments == ("schema",) else set()
    assert HEAVY & imported <= allowed


# run


def test_run_prints_tables_and_saves_recording_and_report(path: Path, tmp_path: Path) -> None:
    done = command_line("run", path, "--until", 10, folder=tmp_path)
    assert done.returncode == 0, done.stderr
    assert done.stderr == ""
    (folder,) = (tmp_path / "runs").iterdir()
    assert re.fullmatch(r"shop-7-[0-9a-f]{8}", folder.name)
    assert f"recording  {Path('runs', folder.name)}\n" in done.stdout
    assert f"report     {Path('runs', folder.name, 'report.html')}\n" in done.stdout
    assert (folder / "report.html").stat().st_size > 10_000
    for word in ("stream", "error rate", "p50", "p99", "web", "Services", "breaker", "pool", "met"):
        assert word in done.stdout
    assert Recording.load(folder).digest == lab.run(path, until=10).digest


def test_folder_name_depends_on_the_whole_scenario(path: Path, tmp_path: Path) -> None:
    for options in ((), ("--seed", 8), ("--set", "services.db.concurrency=5")):
        done = command_line(
            "run", path, "--until", 1, "--no-report", "-q", *options, folder=tmp_path
        )
        assert done.returncode == 0
    names = sorted(folder.name for folder in (tmp_path / "runs").iterdir())
    assert [name.rsplit("-", 1)[0] for name in names] == ["shop-7", "shop-7", "shop-8"]


def test_second_run_requires_force(path: Path, tmp_path: Path) -> None:
    options = ("run", path, "--until", 1, "--no-report", "--out", "r")
    assert command_line(*options, folder=tmp_path).returncode == 0
    before = (tmp_path / "r" / "manifest.json").read_bytes()
    message = refused(command_line(*options, "--seed", 8, folder=tmp_path))
    assert (
        message
        == "r already exists. Choose a different folder with --out, or pass --force to replace "
        "it.\n"
    )
    assert (tmp_path / "r" / "manifest.json").read_bytes() == before
    assert command_line(*options, "--seed", 8, "--force", folder=tmp_path).returncode == 0
    assert Recording.load(tmp_path / "r").facts.seed == 8


@pytest.mark.parametrize("out", [".", "..", "mine", "mine/"])
def test_force_replaces_only_recordings(out: str, path: Path, tmp_path: Path) -> None:
    here = tmp_path / "home"
    (here / "mine").mkdir(parents=True)
    (here / "mine" / "letter.txt").write_text("dear")
    (here / "letter.txt").write_text("dear")
    done = command_line("run", path, "--until", 1, "--force", "--out", out, folder=here)
    assert "is not a recording, so it will not be replaced" in refused(done)
    kept = sorted(each.relative_to(tmp_path).as_posix() for each in tmp_path.rglob("*"))
    assert kept == ["home", "home/letter.txt", "home/mine", "home/mine/letter.txt"]


def test_missing_parent_folders_are_created(path: Path, tmp_path: Path) -> None:
    done = command_line("run", path, "--until", 1, "--no-report", "--out", "a/b/c", folder=tmp_path)
    assert done.returncode == 0
    assert Recording.load(tmp_path / "a" / "b" / "c").facts.until == 1


def test_file_in_place_of_a_parent_folder_is_reported_before_the_run(
    path: Path, tmp_path: Path
) -> None:
    (tmp_path / "letter").write_text("dear")
    long = ("run", path, "--until", 1e9)  # would never finish
    message = refused(command_line(*long, "--out", "letter/run", folder=tmp_path))
    assert f"letter{os.sep}run, because {tmp_path / 'letter'} is a file" in message
    message = refused(command_line(*long, "--out", "letter", "--force", folder=tmp_path))
    assert message.startswith("letter is not a recording")
    assert (tmp_path / "letter").read_text() == "dear"


def test_read_only_folder_is_reported_before_the_run(
    path: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(
        os, "access", lambda folder, mode: mode != os.W_OK
    )  # root may write anywhere
    done = command_line("run", path, "--until", 1e9, "--out", "shut/run", folder=tmp_path)
    assert f"{tmp_path} is not writable. Choose a different path with --out" in refused(done)


@not_on_windows("a name that is too long is refused only when the run is saved")
def test_write_error_is_reported_in_one_message(path: Path, tmp_path: Path) -> None:
    name = "x" * 300
    done = command_line("run", path, "--until", 1, "--no-report", "--out", name, folder=tmp_path)
    assert "File name too long" in refused(done)
    assert list(tmp_path.iterdir()) == []


def test_run_is_saved_elsewhere_if_its_folder_was_created_meanwhile(
    path: Path, tmp_path: Path
) -> None:
    run = lab.run

    def slow(*given: Any, **options: Any) -> Recording:
        Path("r").mkdir()
        return run(*given, **options)

    with mock.patch.object(lab, "run", slow):
        done = command_line("run", path, "--until", 1, "-q", "--out", "r", folder=tmp_path)
    assert done.returncode == 0
    assert (
        done.stderr
        == "note: Another program created r during the run, so the run was saved to r-2\n"
    )
    assert (tmp_path / "r-2" / "report.html").is_file()
    assert Recording.load(tmp_path / "r-2").facts.until == 1


@pytest.mark.parametrize("full", ["disk", "all"])
def test_full_disk_is_reported_and_the_summary_printed(
    full: str, path: Path, tmp_path: Path
) -> None:
    (tmp_path / "temporary").mkdir()
    sink = pl.LazyFrame.sink_parquet

    def write(frame: pl.LazyFrame, file: Path, **options: Any) -> None:
        if full == "all" or "temporary" not in file.parts:
            raise pl.exceptions.ComputeError(NO_SPACE)
        sink(frame, file, **options)

    with (
        mock.patch("tempfile.tempdir", "temporary"),
        mock.patch("polars.LazyFrame.sink_parquet", write),
    ):
        done = command_line("run", path, "--until", 1, "--out", "r", folder=tmp_path)
    assert done.returncode == 2
    assert "throughput" in done.stdout
    message = done.stderr.splitlines()[-1]
    assert re.match(
        r"error: Cannot write r: the disk containing .+ is full\. The run was ", message
    )
    if full == "all":
        assert message.endswith("The run was not saved.")
        assert names(tmp_path / "temporary") == []
    else:
        assert f"recording  temporary{os.sep}r\n" in done.stdout
        assert Recording.load(tmp_path / "temporary" / "r").facts.until == 1
    assert names(tmp_path) == ["temporary"]


def test_full_disk_during_a_run_ends_it_and_keeps_its_rows(path: Path, tmp_path: Path) -> None:
    options = ("run", path, "--row-limit", 500, "-q", "--no-report", "--out", "r")
    with mock.patch(
        "polars.DataFrame.write_parquet", side_effect=pl.exceptions.ComputeError(NO_SPACE)
    ):
        done = command_line(*options, folder=tmp_path)
    assert done.returncode == 2
    assert re.match(
        r"error: The simulation failed at .*: the disk containing .+ is full", done.stderr
    )
    assert len(Recording.load(tmp_path / "r")) >= 500


@pytest.mark.parametrize(
    ("function", "kept", "told"),
    [
        ("load_scenario", [], "interrupted: nothing was saved\n"),
        (
            "write_folder",
            ["r"],
            "interrupted: saving r. Press Ctrl-C again to abort.\ninterrupted: r was saved\n",
        ),
        ("report_on_run", ["r"], "interrupted: r was saved\n"),
    ],
)
def test_ctrl_c_reports_saved_files(
    function: str, kept: list[str], told: str, path: Path, tmp_path: Path
) -> None:
    module = {
        "load_scenario": "foundation_lab.scenario.load",
        "write_folder": "foundation_lab.recording.storage.parquet_folder",
        "report_on_run": "foundation_lab.reporting.report",
    }[function]
    program = (
        f"import signal, {module} as module\n"
        f"function = module.{function}\n"
        "def interrupted(*given, **options):\n"
        "    signal.raise_signal(signal.SIGINT)\n"
        "    return function(*given, **options)\n"
        f"module.{function} = interrupted\n"
    )
    done = process("run", path, "--until", 1, "-q", "--out", "r", folder=tmp_path, prepared=program)
    assert (done.returncode, done.stdout, done.stderr) == (130, "", told)
    assert names(tmp_path) == kept


def test_quiet_prints_nothing(path: Path, tmp_path: Path) -> None:
    done = command_line("run", path, "--until", 1, "--quiet", folder=tmp_path)
    assert (done.returncode, done.stdout, done.stderr) == (0, "", "")


def test_json_output_is_a_single_document(path: Path, tmp_path: Path) -> None:
    done = command_line("run", path, "--until", 5, "--json", "--out", "r", folder=tmp_path)
    assert (done.returncode, done.stderr) == (0, "")
    summary = json.loads(done.stdout)
    assert summary["run"]["name"] == "shop"
    assert summary["requests"]["started"] > 100
    assert summary["objectives"][0]["met"] is True
    assert (summary["recording"], summary["report"]) == ("r", f"r{os.sep}report.html")


def test_output_to_a_pipe_has_no_colours(path: Path, tmp_path: Path) -> None:
    for variables in ({}, {"NO_COLOR": "1"}):
        done = command_line(
            "run", path, "--until", 1, "--no-report", "--force", folder=tmp_path, **variables
        )
        assert "\x1b" not in done.stdout


@pytest.mark.parametrize("columns", ["80", "120"])
def test_tables_fit_the_width_of_the_terminal(columns: str, path: Path, tmp_path: Path) -> None:
    done = command_line(
        "run", path, "--until", 28, "--no-report", "--out", "r", folder=tmp_path, COLUMNS=columns
    )
    lines = done.stdout.splitlines()
    assert max(map(len, lines)) <= int(columns)
    assert "…" not in done.stdout
    client = re.compile(r"web +[\d,]+ +[\d.]+ % .*[\d.]+/s")
    assert any(client.search(line) for line in lines)


def test_missed_objective_exits_with_1_and_keeps_the_recording(path: Path, tmp_path: Path) -> None:
    arguments = (
        "run", path, "--until", 2, "--out", "r", "--no-report",
        "--set", "objectives[0]={client: web, metric: p50, at_most: 1us}",
    )  # fmt: skip
    done = command_line(*arguments, folder=tmp_path)
    assert done.returncode == 1
    assert "missed" in done.stdout
    assert Recording.load(tmp_path / "r").facts.status == "complete"
    quiet = command_line(*arguments, "--quiet", "--force", folder=tmp_path)
    assert (quiet.returncode, quiet.stdout) == (1, "")


def test_failing_model_exits_with_3_and_keeps_the_recording(path: Path, tmp_path: Path) -> None:
    def broken(_backend: object) -> Iterator[float]:
        yield 0.5
        yield 1 / 0

    with mock.patch("foundation_lab.services.Backend.request", broken):
        done = command_line("run", path, "--out", "r", "--json", folder=tmp_path)
    assert done.returncode == 3
    assert "Traceback" not in done.stderr
    assert re.match(r"error: The simulation failed at t=0\.\d+ s: ZeroDivisionError", done.stderr)
    assert json.loads(done.stdout)["run"]["status"] == "failed"
    assert Recording.load(tmp_path / "r").facts.error == "ZeroDivisionError: division by zero"
    assert (tmp_path / "r" / "report.html").is_file()


def press_ctrl_c() -> None:
    signal.raise_signal(signal.SIGINT)


def after_a_second(action: Callable[[], object]) -> AbstractContextManager[object]:
    """Let the model itself act at a virtual time, which avoids a race with the wall clock."""
    request = Backend.request

    def acting(backend: Backend) -> object:
        if backend.sim.now > 1 and not backend.sim.stopped:
            action()
        return request(backend)

    return mock.patch.object(Backend, "request", acting)


def test_ctrl_c_exits_with_130_and_keeps_the_recording(path: Path, tmp_path: Path) -> None:
    with after_a_second(press_ctrl_c):
        done = command_line("run", path, "--until", 1e7, "--out", "r", folder=tmp_path)
    assert done.returncode == 130
    assert done.stderr == "interrupted: the recording contains the events so far\n"
    recorded = Recording.load(tmp_path / "r")
    assert recorded.facts.status == "interrupted"
    assert 1 < recorded.facts.until < 2
    assert (tmp_path / "r" / "report.html").is_file()
    again = command_line("reproduce", "r", folder=tmp_path)
    assert (again.returncode, again.stdout.split(":")[0]) == (0, "identical")


# run --keep aggregates


def test_run_with_aggregates_prints_tables_and_saves_a_file(path: Path, tmp_path: Path) -> None:
    done = command_line("run", path, "--until", 10, "--keep", "aggregates", folder=tmp_path)
    assert (done.returncode, done.stderr) == (0, "")
    (file,) = (tmp_path / "runs").iterdir()
    assert re.fullmatch(r"shop-7-[0-9a-f]{8}\.json", file.name)
    assert f"aggregates  runs{os.sep}{file.name}\n" in done.stdout
    for word in ("Requests", "error rate", "p99", "web", "Services", "Durations", "met", "served"):
        assert word in done.stdout
    assert "use --keep events" in " ".join(done.stdout.split())
    assert Aggregates.load(file).digest == lab.aggregate(path, until=10).digest


def test_scenario_can_request_aggregates(tmp_path: Path) -> None:
    path = shop(tmp_path / "s", ("horizon: 60", "horizon: 3\nkeep: aggregates"))
    assert command_line("run", path, "-q", "--out", "a.json", folder=tmp_path).returncode == 0
    assert len(Aggregates.load(tmp_path / "a.json")) > 0
    options = ("run", path, "-q", "--no-report", "--out", "r", "--keep", "events")
    assert command_line(*options, folder=tmp_path).returncode == 0
    assert len(Recording.load(tmp_path / "r")) == len(Aggregates.load(tmp_path / "a.json"))


def test_json_output_of_aggregates_is_a_single_document(path: Path, tmp_path: Path) -> None:
    options = ("run", path, "--until", 5, "--keep", "aggregates", "--json", "--out", "a.json")
    done = command_line(*options, folder=tmp_path)
    assert (done.returncode, done.stderr) == (0, "")
    summary = json.loads(done.stdout)
    assert summary["requests"]["started"] > 100
    assert (summary["aggregates"], summary["objectives"][0]["met"]) == ("a.json", True)


@pytest.mark.parametrize("option", ["--report", "--row-limit=5"])
def test_options_that_need_events_are_rejected_before_the_run(
    option: str, path: Path, tmp_path: Path
) -> None:
    long = ("run", path, "--until", 1e9, "--keep", "aggregates", option)  # would never finish
    message = refused(command_line(*long, folder=tmp_path))
    assert option.partition("=")[0] in message
    assert "keeps only aggregates. Remove it, or pass --keep events" in message


@pytest.mark.parametrize(
    "command",
    [("report",), ("export", "--format", "csv"), ("reproduce",), ("print-events",), ("alerts",)],
    ids=" ".join,
)
def test_aggregates_in_place_of_a_recording_are_reported_with_remedy(
    command: tuple[str, ...], path: Path, tmp_path: Path
) -> None:
    lab.aggregate(path, until=1).save(tmp_path / "a.json")
    message = refused(command_line(command[0], "a.json", *command[1:], folder=tmp_path))
    assert message.startswith("This command requires events, but a.json")
    assert "run the scenario with --keep events" in message


def test_replacing_aggregates_requires_force(path: Path, tmp_path: Path) -> None:
    options = ("run", path, "--until", 1, "-q", "--keep", "aggregates", "--out")
    assert command_line(*options, "a.json", folder=tmp_path).returncode == 0
    message = refused(command_line(*options, "a.json", "--seed", 8, folder=tmp_path))
    assert message.startswith(
        "a.json already exists. Choose a different file with --out, or pass --force"
    )
    forced = command_line(*options, "a.json", "--seed", 8, "--force", folder=tmp_path)
    assert forced.returncode == 0
    assert Aggregates.load(tmp_path / "a.json").facts.seed == 8


def test_force_replaces_only_aggregates_by_aggregates(path: Path, tmp_path: Path) -> None:
    (tmp_path / "letter").write_text("dear")
    (tmp_path / "mine").mkdir()
    long = ("run", path, "--until", 1e9, "--keep", "aggregates", "--force", "--out")
    assert "letter is not an aggregates file" in refused(
        command_line(*long, "letter", folder=tmp_path)
    )
    message = refused(command_line(*long, "mine", folder=tmp_path))
    assert message == "mine is a folder. Choose a different file with --out.\n"
    message = refused(command_line(*long, "letter/run", folder=tmp_path))
    assert f"letter{os.sep}run, because {tmp_path / 'letter'} is a file" in message
    assert (tmp_path / "letter").read_text() == "dear"


def test_missed_objective_of_a_run_with_aggregates_exits_with_1(path: Path, tmp_path: Path) -> None:
    done = command_line(
        "run", path, "--until", 2, "--out", "a.json", "--keep", "aggregates",
        "--set", "objectives[0]={client: web, metric: p50, at_most: 1us}", folder=tmp_path,
    )  # fmt: skip
    assert done.returncode == 1
    assert "missed" in done.stdout


def test_failed_or_interrupted_run_saves_its_aggregates(path: Path, tmp_path: Path) -> None:
    options = ("run", path, "--until", 1e7, "--keep", "aggregates", "-q", "--out")
    with after_a_second(lambda: 1 / 0):
        broken = command_line(*options, "b.json", folder=tmp_path)
    assert broken.returncode == 3
    assert Aggregates.load(tmp_path / "b.json").facts.status == "failed"
    with after_a_second(press_ctrl_c):
        done = command_line(*options, "i.json", folder=tmp_path)
    assert done.returncode == 130
    assert done.stderr == "interrupted: the aggregates cover the events so far\n"
    assert Aggregates.load(tmp_path / "i.json").facts.status == "interrupted"


@pytest.fixture
def varied(tmp_path: Path) -> Path:
    variants = (
        "variants:\n  more: [services.db.concurrency=9]\n  less: [services.db.concurrency=1]\n"
        "  baseline: [services.db.concurrency=2]\n"
    )
    return shop(tmp_path / "varied", ("objectives:\n", variants + "objectives:\n"))


def test_compare_shows_the_baseline_and_every_variant(varied: Path, tmp_path: Path) -> None:
    done = command_line("compare", varied, "--until", 5, "--json", folder=tmp_path)
    assert done.returncode == 0
    runs = json.loads(done.stdout)["runs"]
    assert list(runs) == ["as it is", "more", "less", "baseline"]
    assert runs["less"][0]["latency"]["p50"] > runs["more"][0]["latency"]["p50"]
    table = command_line(
        "compare", varied, "--until", 5, "--variant", "more", "--workers", 0, folder=tmp_path
    )
    assert "baseline" in table.stdout
    assert "more" in table.stdout
    assert "less" not in table.stdout


def test_compare_needs_events_only_for_its_figure(varied: Path, tmp_path: Path) -> None:
    command = ("compare", varied, "--until", 5, "--workers", 0, "--set", "keep=aggregates")
    counted = command_line(*command, "--json", folder=tmp_path)
    assert counted.returncode == 0, counted.stderr
    kept = command_line("compare", varied, "--until", 5, "--workers", 0, "--json", folder=tmp_path)
    numbers = [
        {name: [client["ok"] for client in run] for name, run in json.loads(text)["runs"].items()}
        for text in (counted.stdout, kept.stdout)
    ]
    assert numbers[0] == numbers[1]
    message = refused(command_line(*command, "--out", "figure.html", folder=tmp_path))
    assert "'baseline (no variant)' keeps only aggregates. Remove --out, or" in message
    assert not (tmp_path / "figure.html").exists()


def test_compare_writes_a_figure_and_requires_force_to_replace_it(
    varied: Path, tmp_path: Path
) -> None:
    command = ("compare", varied, "--until", 1, "--workers", 0, "--out", "figure.html")
    done = command_line(*command, folder=tmp_path)
    assert done.returncode == 0
    assert done.stdout.rstrip().endswith("figure  figure.html")
    assert "Successful requests" in (tmp_path / "figure.html").read_text(encoding="utf-8")
    assert command_line(*command, folder=tmp_path).returncode == 2
    assert command_line(*command, "--force", folder=tmp_path).returncode == 0


def test_compare_reports_an_unwritable_figure_before_it_runs(varied: Path, tmp_path: Path) -> None:
    long = ("compare", varied, "--until", 1e9, "--force", "--out")
    (tmp_path / "pages").mkdir()
    message = refused(command_line(*long, "pages", folder=tmp_path))
    assert message == "pages is a folder. Choose a different file with --out.\n"
    (tmp_path / "letter").write_text("dear")
    message = refused(command_line(*long, "letter/page.html", folder=tmp_path))
    assert (
        f"letter{os.sep}page.html, because {tmp_path / 'letter'} is a file. Choose a different "
        "path with --out" in message
    )


def test_help_lists_the_core_commands_before_the_add_ons(tmp_path: Path) -> None:
    shown = command_line("--help", folder=tmp_path).stdout
    groups = re.findall(r"^([A-Z]\w+)[\w -]*:\n  ([a-z-]+) ", shown, re.MULTILINE)
    assert groups[1:] == [
        ("Get", "new"),
        ("Run", "run"),
        ("Inspect", "report"),
        ("Test", "gate"),
        ("Add", "import"),
    ]


def test_run_accepts_a_variant(varied: Path, tmp_path: Path) -> None:
    wrong = command_line("run", varied, "--variant", "mor", folder=tmp_path)
    assert wrong.returncode == 2
    assert "Did you mean 'more'?" in wrong.stderr
    done = command_line(
        "run", varied, "--variant", "more", "--until", 1, "--no-report", folder=tmp_path
    )
    assert done.returncode == 0
    (folder,) = (tmp_path / "runs").iterdir()
    scenario = Recording.load(folder).facts.scenario
    assert scenario is not None
    assert scenario["services"]["db"]["concurrency"] == 9


def test_scenario_can_be_given_by_name(tmp_path: Path) -> None:
    shop(tmp_path / "scenarios")
    done = command_line("run", "shop", "--until", 1, "-q", "--no-report", folder=tmp_path)
    assert done.returncode == 0
    message = refused(command_line("run", "shup", "--until", 1, folder=tmp_path))
    assert message.startswith("shup: No such file")


# Invalid files


@pytest.mark.parametrize(
    ("old", "new", "says"),
    [
        ("seed: 7", "seed: [7", "shop.yaml:"),
        ("concurrency: 4", "concurency: 4", "Did you mean 'concurrency'?"),
        ("rate: 40", "rate: -40", "Expected a number greater than 0, got -40"),
        ("again, pool, db]", "again, pol, db]", "Unknown service 'pol'. Did you mean 'pool'?"),
    ],
    ids=["not YAML", "unknown key", "negative rate", "unknown service"],
)
def test_invalid_scenario_is_reported_in_one_message_without_output(
    old: str, new: str, says: str, tmp_path: Path
) -> None:
    shop(tmp_path, (old, new))
    message = refused(command_line("run", "shop.yaml", folder=tmp_path))
    assert re.match(r"shop\.yaml:\d+:\d+: ", message)
    assert says in message
    assert [each.name for each in tmp_path.iterdir()] == ["shop.yaml"]


def test_invalid_override_is_reported_in_one_message(path: Path, tmp_path: Path) -> None:
    done = command_line("run", path, "--set", "services.db.concurency=3", folder=tmp_path)
    message = refused(done)
    assert message.startswith("--set services.db.concurency=3: services.db.concurency: Unknown key")
    assert "Did you mean 'concurrency'?" in message


@pytest.mark.parametrize("command", ["report", "reproduce", "print-events", "alerts", "export"])
def test_every_command_rejects_a_folder_without_recording(command: str, tmp_path: Path) -> None:
    options = ("--format", "csv") if command == "export" else ()
    message = refused(command_line(command, "nothing", *options, folder=tmp_path))
    assert message == "nothing: no such recording. Specify the folder of a saved run\n"
    message = refused(command_line(command, ".", *options, folder=tmp_path))
    assert "has no manifest.json" in message
    assert list(tmp_path.iterdir()) == []


def newer(folder: Path) -> None:
    manifest = folder / "manifest.json"
    content = json.loads(manifest.read_text())
    content["format_version"] = 99
    manifest.write_text(json.dumps(content))


def shorter(folder: Path) -> None:
    spine = folder / "spine.parquet"
    spine.write_bytes(spine.read_bytes()[:1000])


def gone(folder: Path) -> None:
    (folder / "events" / "foundation.request.started.parquet").unlink()


def torn(folder: Path) -> None:
    manifest = folder / "manifest.json"
    manifest.write_text(manifest.read_text()[:500])


@pytest.mark.parametrize(
    ("damage", "says"),
    [
        (newer, "format_version 99"),
        (shorter, "spine.parquet is not a readable Parquet file"),
        (gone, "missing, so the recording is incomplete"),
        (torn, "not a valid manifest"),
    ],
    ids=["newer", "cut short", "a file gone", "a torn manifest"],
)
def test_damaged_recording_is_reported_in_one_message(
    damage: Callable[[Path], None], says: str, copy: Path, tmp_path: Path
) -> None:
    damage(copy)
    before = sorted(copy.rglob("*"))
    for command in ("report", "reproduce", "print-events"):
        assert says in refused(command_line(command, "copy", folder=tmp_path))
    assert sorted(copy.rglob("*")) == before


# Other commands


def test_events_lists_every_event_with_its_fields(tmp_path: Path) -> None:
    done = process("events", "--json", folder=tmp_path)  # without the events that tests define
    listed = json.loads(done.stdout)
    assert [event["name"] for event in listed] == [
        cls.event_name
        for cls in catalogue.classes()
        if cls.__module__.startswith("foundation_lab.telemetry.events.")
    ]
    assert all(event["description"] and event["fields"] for event in listed)
    (backoff,) = (event for event in listed if event["name"] == "foundation.retry.backoff")
    fields = {field["name"]: (field["kind"], field["unit"]) for field in backoff["fields"]}
    assert fields["delay"] == ("measurement", "s")
    assert fields["service_id"] == ("metadata", None)


def test_events_accepts_patterns_and_reports_those_without_match(tmp_path: Path) -> None:
    done = command_line("events", "retry", folder=tmp_path)
    names = [line for line in done.stdout.splitlines() if not line.startswith(" ")]
    assert [f"foundation.{name}" for name in names] == [
        name for name in catalogue if name.startswith("foundation.retry.")
    ]
    assert "attempt (1), duration (s)" in done.stdout
    message = refused(command_line("events", "circut_breaker", folder=tmp_path))
    assert "did you mean 'foundation.circuit_breaker." in message
    message = refused(command_line("events", "zzz", folder=tmp_path))
    assert message == "No event matches 'zzz'. Run 'foundation-lab events' to list all events.\n"
    assert "empty segment" in refused(command_line("events", "a..b", folder=tmp_path))


def test_pages_are_written_and_replace_only_earlier_pages(saved: Path, tmp_path: Path) -> None:
    test = tmp_path / "test_shop.py"
    test.write_text("import time\n\ndef test_it():\n    time.sleep(1)\n")
    code = test.read_text()
    for _ in range(2):
        done = command_line("report", saved, "--out", "report.html", folder=tmp_path)
        assert (done.returncode, done.stdout) == (0, "report.html\n")
    message = refused(command_line("report", saved, "--out", test.name, folder=tmp_path))
    assert message.startswith("test_shop.py is not ")
    assert message.endswith(", so it will not be replaced. Choose a different file.\n")
    assert test.read_text() == code
    page = (tmp_path / "report.html").read_text(encoding="utf-8")
    assert "shop" in page
    assert page.splitlines()[-2].endswith("</html>")


@pytest.mark.parametrize("form", ["parquet", "csv", "json"])
def test_export_writes_a_folder_and_prints_its_path(form: str, saved: Path, tmp_path: Path) -> None:
    done = command_line("export", saved, "--format", form, "--out", "exported", folder=tmp_path)
    assert (done.returncode, done.stdout) == (0, "exported\n")
    assert any((tmp_path / "exported").iterdir())
    again = command_line("export", saved, "--format", form, "--out", "exported", folder=tmp_path)
    assert "exported" in refused(again)


def test_export_dates_spans_at_the_given_start(saved: Path, tmp_path: Path) -> None:
    export = ("export", saved, "--format", "otlp", "--out", "spans", "--start")
    assert "not a valid start time" in refused(command_line(*export, "noon", folder=tmp_path))
    assert command_line(*export, "1970-01-02", folder=tmp_path).returncode == 0
    assert '"86400000000000"' in (tmp_path / "spans" / "traces.jsonl").read_text()


def test_unknown_export_format_is_rejected(saved: Path, tmp_path: Path) -> None:
    done = command_line("export", saved, "--format", "pdf", folder=tmp_path)
    assert done.returncode == 2
    assert "'parquet', 'csv', 'xlsx', 'json'" in " ".join(done.stderr.split())
    assert list(tmp_path.iterdir()) == []


def test_validate_reports_every_file(path: Path, tmp_path: Path) -> None:
    shop(tmp_path, ("seed: 7", "sed: 7"))
    done = command_line("validate", path, "shop.yaml", folder=tmp_path)
    assert done.returncode == 2
    assert done.stdout == f"{path}: valid (shop, seed 7)\n"
    assert len(re.findall(r"^shop\.yaml:\d+:\d+: ", done.stderr, re.MULTILINE)) == 2
    done = command_line("validate", path, "shop.yaml", "--json", folder=tmp_path)
    good, bad = json.loads(done.stdout)
    assert (good["valid"], bad["valid"], len(bad["problems"])) == (True, False, 2)
    assert command_line("validate", path, folder=tmp_path).returncode == 0


def test_fault_after_the_horizon_is_valid_with_a_note(tmp_path: Path) -> None:
    late = ("start: 40", "when: {kind: periodic, every: 60}"), ("at: 50", "at: 59.9")
    shop(tmp_path, ("rate: 40}", "rate: 1}"), *late)
    note = (
        "note: faults.2: The error_rate fault never occurs, because it starts at 60 s and the run "
        "ends at horizon=60. Start it earlier, or extend the run.\n"
    )
    done = command_line("validate", "shop.yaml", folder=tmp_path)
    assert (done.returncode, done.stderr) == (0, f"shop.yaml: {note}")
    run = ("run", "shop.yaml", "--no-report", "--force", "--out", "r")
    for keep in ("events", "aggregates"):
        done = command_line(*run[:-1], keep, "--keep", keep, folder=tmp_path)
        assert (done.stdout + done.stderr).count("too early for") == 1
    for option in (("--until", 1), ("-q",)):
        assert "note" not in command_line(*run, *option, folder=tmp_path).stderr


def test_validate_checks_every_variant(tmp_path: Path) -> None:
    variants = "variants: {calm: [seed=8], wild: [sed=9]}\n"
    shop(tmp_path)
    with (tmp_path / "shop.yaml").open("a", encoding="utf-8") as file:
        file.write(variants)
    done = command_line("validate", "shop.yaml", folder=tmp_path)
    assert done.returncode == 2
    assert re.match(r"shop\.yaml:\d+:\d+: .*sed.*Did you mean 'seed'\?", done.stderr)


def test_schema_prints_a_single_json_document(tmp_path: Path) -> None:
    done = command_line("schema", folder=tmp_path)
    assert json.loads(done.stdout)["title"] == "Scenario"
    kept = (ROOT / "scenarios" / "scenario.schema.json").read_text(encoding="utf-8")
    assert done.stdout == kept


def test_list_prints_each_scenario_with_its_description(tmp_path: Path) -> None:
    shop(tmp_path)
    (tmp_path / "bad.yaml").write_text("name: bad\n")
    done = command_line("list", ".", folder=tmp_path)
    assert done.returncode == 0
    assert "shop.yaml\n    A shop with everything.\n" in done.stdout
    assert "bad.yaml\n    cannot be used: bad.yaml" in done.stdout
    listed = json.loads(command_line("list", ".", "--json", folder=tmp_path).stdout)
    assert [Path(entry["file"]).name for entry in listed] == ["bad.yaml", "shop.yaml"]
    message = refused(command_line("list", "nowhere", folder=tmp_path))
    assert message == "nowhere: no such folder\n"


def test_reproduce_reports_whether_the_recordings_are_equal(copy: Path, tmp_path: Path) -> None:
    done = command_line("reproduce", "copy", folder=tmp_path)
    digest = Recording.load(copy).digest
    assert (done.returncode, done.stderr) == (0, "")
    assert re.fullmatch(rf"identical: [\d,]+ events, digest {digest}\n", done.stdout)
    manifest = copy / "manifest.json"
    content = json.loads(manifest.read_text())
    content["facts"]["scenario"]["seed"] = 8
    manifest.write_text(json.dumps(content))
    done = command_line("reproduce", "copy", folder=tmp_path)
    assert done.returncode == 1
    assert re.match(r"different: event \d+ \(.*\) at t=", done.stdout)
    done = command_line("reproduce", "copy", "--json", folder=tmp_path)
    assert done.returncode == 1
    told = json.loads(done.stdout)
    assert told["identical"] is False
    assert told["recorded"] == digest != told["reproduced"]
    assert told["difference"].startswith("event ")


def test_print_events_prints_them_in_order(
    saved: Path, recording: Recording, tmp_path: Path
) -> None:
    done = command_line("print-events", saved, "retry", "--json", folder=tmp_path)
    lines = [json.loads(line) for line in done.stdout.splitlines()]
    assert len(lines) == sum(
        count for name, count in recording.counts.items() if name.startswith("foundation.retry.")
    )
    assert [line["sequence"] for line in lines] == sorted(line["sequence"] for line in lines)
    assert {"sequence", "time", "event", "service_id"} <= lines[0].keys()
    done = command_line("print-events", saved, "--limit", 2, folder=tmp_path)
    assert len(done.stdout.splitlines()) == 2
    assert "No event matches 'zzz'" in refused(
        command_line("print-events", saved, "zzz", folder=tmp_path)
    )
    quiet = command_line("print-events", saved, "signal", folder=tmp_path)
    assert (quiet.returncode, quiet.stdout) == (0, "")


def test_alerts_evaluates_rules_on_a_recording(saved: Path, tmp_path: Path) -> None:
    done = command_line("alerts", saved, folder=tmp_path)
    assert done.returncode == 0
    assert "opened" in done.stdout
    told = json.loads(command_line("alerts", saved, "--json", folder=tmp_path).stdout)
    assert {episode["rule"] for episode in told["episodes"]} <= {"errors", "opened"}
    (tmp_path / "rules.yaml").write_text(
        "rules:" + SHOP[SHOP.index("alerts:") + 7 :].split("\n\n")[0]
    )
    mine = command_line("alerts", saved, "rules.yaml", "--json", folder=tmp_path)
    assert json.loads(mine.stdout) == told
    (tmp_path / "rules.yaml").write_text("rules: []\n")
    message = refused(command_line("alerts", saved, "rules.yaml", folder=tmp_path))
    assert re.match(r"rules\.yaml:1:8: rules: ", message)


def test_alerts_requires_a_rule_file_if_the_recording_has_none(path: Path, tmp_path: Path) -> None:
    lab.run(path, until=1, overrides=["alerts=[]"]).save(tmp_path / "r")
    message = refused(command_line("alerts", "r", folder=tmp_path))
    assert message == "r: The recorded scenario has no alert rules. Pass a rule file.\n"


@pytest.mark.parametrize(
    "arguments",
    [
        ("print-events",),
        ("events",),
        ("events", "--json"),
    ],
    ids=" ".join,
)
def test_closed_pipe_is_not_an_error(
    arguments: tuple[str, ...], saved: Path, tmp_path: Path
) -> None:
    command, *options = arguments
    where = [str(saved)] if command == "print-events" else []
    running = subprocess.Popen(
        [sys.executable, "-m", "foundation_lab.cli", command, *where, *options],
        cwd=tmp_path,
        env={**os.environ, "PYTHONPATH": str(ROOT)},
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )
    assert running.stdout is not None
    running.stdout.close()
    _, said = running.communicate()
    assert (running.returncode, said) == (0, "")


def test_import_saves_a_recording_for_the_other_commands(tmp_path: Path) -> None:
    log = tmp_path / "access.csv"
    log.write_text("at,svc,ms\n10,shop,250\n11,shop,-\n12,stock,7\n", encoding="utf-8")
    columns = ("--set", "time=at", "--set", "service=svc", "--set", "duration=ms")
    done = command_line("import", "access.csv", *columns, folder=tmp_path)
    assert (done.returncode, done.stdout) == (0, f"runs{os.sep}access\n")
    assert done.stderr.startswith(
        "not read: access.csv: line 3: missing timestamp or duration in ['11', '-']\n"
    )
    done = command_line("export", "runs/access", "--format", "otlp", folder=tmp_path)
    assert done.stdout == f"{Path('runs/access/export-otlp')}\n"
    done = command_line("import", "runs/access/export-otlp/traces.jsonl", folder=tmp_path)
    assert len(Recording.load(tmp_path / "runs" / "traces").calls) == 2


def test_import_refuses_unknown_keys(tmp_path: Path) -> None:
    (tmp_path / "access.csv").write_text("time\n1\n", encoding="utf-8")
    message = refused(command_line("import", "access.csv", "--set", "tme=at", folder=tmp_path))
    assert "unknown key 'tme'; did you mean 'time'" in message
