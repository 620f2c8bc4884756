"""The command ``import``: telemetry of other tools as a saved recording."""

from __future__ import annotations

import inspect
import re
import warnings
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any

import typer

from foundation_lab.cli.app import Force, app, examples, refuse, say, show
from foundation_lab.cli.sweep import Scheduler, Workers, dask_client
from foundation_lab.errors import UnknownName

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.recording.recording import Recording

ReadingOptions = Annotated[
    list[str] | None,
    typer.Option(
        "--set",
        metavar="KEY=VALUE",
        help="For logs and tables, map a column, such as time=timestamp, or set a parsing option, "
        "such as unit=ms, time_zone=Europe/Berlin or client_errors=error. For a custom log layout, "
        "set 'format' to the server's format string, its config file (nginx.conf:main), or a "
        "pattern such as '{method} {path} {status} in {duration}ms'. Repeatable.",
    ),
]
Start = Annotated[
    str | None,
    typer.Option(
        metavar="TIME",
        help="Keep requests that start at or after this time, such as 2026-03-02T12:00, 12:00, "
        "now-1h, or 5m (from the first request). Times are UTC unless they have an offset or "
        "time_zone is set.",
    ),
]
End = Annotated[
    str | None, typer.Option(metavar="TIME", help="Keep requests that start before this time.")
]
Last = Annotated[
    str | None,
    typer.Option(
        metavar="DURATION",
        help="Time range to fetch from a URL, such as 1h or 7d, ending at --end or now. Set HTTP "
        "headers in FOUNDATION_LAB_HEADERS.",
    ),
]
SampleRate = Annotated[
    float | None,
    typer.Option(
        metavar="FRACTION", help="Fraction of traces to keep, such as 0.01. Traces are kept whole."
    ),
]

_OWN_OPTIONS = {"path", "more", "period", "workers", "executor", "scratch"}
"""The arguments of readers that are not keys of ``--set``."""


@app.command(
    "import",
    epilog=examples(
        "import access.log",
        "import access.log --set format=nginx.conf:main",
        "import access.csv --set time=timestamp --set duration=ms",
        "import http://localhost:16686 --last 1h",
    ),
)
def import_files(
    context: typer.Context,
    files: Annotated[
        list[Path],
        typer.Argument(
            metavar="FILE",
            help="Access logs, JSON Lines, traces (OpenTelemetry, Tempo, Jaeger, Zipkin), load "
            "test results, Prometheus responses, or tables of calls or metrics, all from the same "
            "period. Also accepts directories, glob patterns, - for standard input, or a Jaeger "
            "or Prometheus URL.",
        ),
    ],
    options: ReadingOptions = None,
    out: Annotated[
        Path | None,
        typer.Option("--out", metavar="DIR", help="Output directory. Defaults to runs/FILE."),
    ] = None,
    series: Annotated[
        bool,
        typer.Option("--series", help="Read tables as metrics, regardless of their column names."),
    ] = False,
    with_report: Annotated[
        bool,
        typer.Option("--report/--no-report", help="Write report.html to the output directory."),
    ] = True,
    start: Start = None,
    end: End = None,
    last: Last = None,
    metric: Annotated[
        list[str] | None,
        typer.Option(
            metavar="SELECTOR",
            help="Series to fetch from Prometheus, such as 'up{job=\"shop\"}'. Repeatable.",
        ),
    ] = None,
    service: Annotated[
        list[str] | None,
        typer.Option(
            metavar="NAME",
            help="Fetch only Jaeger traces that pass through this service. Repeatable.",
        ),
    ] = None,
    sample_rate: SampleRate = None,
    workers: Workers = None,
    scheduler: Scheduler = None,
    force: Force = False,
) -> None:
    """Import logs, traces or metrics, and look for incidents.

    Saves the data as a recording and prints how it was interpreted. Unless you pass --no-report, it
    then searches for incidents and their root causes, and writes a report.

    Files that are larger than memory are read in chunks by several workers.
    """
    from foundation_lab import formats
    from foundation_lab.formats.contents import name_of
    from foundation_lab.formats.pipes import shown_path
    from foundation_lab.formats.servers.connection import is_url
    from foundation_lab.formats.servers.importing import name_of_server
    from foundation_lab.formats.sources import named_by
    from foundation_lab.output.ownership import RECORDING, REPORT_NAME, is_saved
    from foundation_lab.output.reservation import expanded, reserved
    from foundation_lab.recording.reprs import understood
    from foundation_lab.recording.storage.parquet_folder import write_folder

    first = files[0]
    name = name_of_server(first) if is_url(first) else name_of(named_by(shown_path(first)))
    target = out or Path("runs", name)
    if is_saved(expanded(files[0])):
        refuse(
            f"{files[0]} was saved by foundation-lab and does not need to be imported. Pass it "
            "directly to 'foundation-lab report'."
        )
    with reserved(target, RECORDING, force=force, cli=True) as output:
        with warnings.catch_warnings():
            warnings.simplefilter("ignore", formats.NotAllRead)  # printed below
            warnings.simplefilter("ignore", formats.DoesNotFit)
            recording = read_files(
                files,
                options or [],
                series=series,
                period=(start, end),
                last=last,
                metric=metric or None,
                service=service or None,
                sample_rate=sample_rate,
                workers=workers,
                executor=scheduler and context.with_resource(dask_client(scheduler)),
                scratch=output.new.parent,  # the system's temporary folder may lie in memory
            )
        for text in understood(recording.facts):
            say(text)
        show(write_folder(recording, output))
        if with_report:
            report_and_answer(recording, output.path / REPORT_NAME)


def report_and_answer(recording: Recording, path: Path) -> None:
    """Write the report of imported telemetry, and print its answer."""
    from foundation_lab.prose import plain
    from foundation_lab.reporting.findings.evidence import Evidence
    from foundation_lab.reporting.findings.opening import answer
    from foundation_lab.reporting.report import report_on_run

    evidence = Evidence(recording)
    try:
        say(f"report   {report_on_run(evidence, path)}")
    except FileExistsError as error:
        say(f"note: No report was written: {error}")
    card = answer(evidence).card
    for line in (card.headline, *card.details, *card.findings):
        say(plain(line))


def read_files(
    files: list[Path],
    options: list[str],
    *,
    series: bool = False,
    period: tuple[str | None, str | None] = (None, None),
    **arguments: Any,
) -> Recording:
    """Return the telemetry in files, read with the values of ``--set`` and further arguments."""
    from foundation_lab import formats
    from foundation_lab.formats.selection import AskedPeriod, Selection
    from foundation_lab.formats.servers.connection import is_url

    reader: Callable[..., Recording] = formats.read_series if series else formats.read_calls
    keys = inspect.signature(reader).parameters.keys() - _OWN_OPTIONS
    is_server = any(map(is_url, files))
    # Commands without --last, such as compare, take the period of a server in this way.
    settings = _settings(options, keys | {"last"} if is_server else keys)
    arguments = {name: value for name, value in arguments.items() if value is not None}
    if series:
        if any(period) or "last" in settings or arguments.keys() - {"scratch"}:
            refuse(
                "--series reads whole tables in one process. Remove the time range, sampling and "
                "worker options."
            )
        return reader(*files, **settings)
    start, end = period
    try:
        Selection.of(AskedPeriod(start, end), arguments.get("sample_rate"))
    except ValueError as error:
        refuse(
            re.sub(r"\b(start|end|sample_rate)=", r"--\1 ", str(error)).replace("_rate", "-rate")
        )
    columns = {"start"} if is_server else {"start", "service"}  # `read` has other meanings for them
    if settings.keys() <= inspect.signature(formats.read).parameters.keys() - columns:
        return formats.read(*files, start=start, end=end, **(settings | arguments))
    if "last" in settings or arguments.keys() & {"last", "metric", "service"}:
        refuse(
            "--last, --metric and --service require a server URL, and column mappings only apply "
            "to files."
        )
    return reader(*files, period=(start, end), **(settings | arguments))


def _settings(options: list[str], known: set[str]) -> dict[str, Any]:

    settings: dict[str, str] = {}
    for option in options:
        key, _, value = option.partition("=")
        if key not in known:
            raise UnknownName.among("key", key, sorted(known))
        if not value:
            refuse(f"--set expects KEY=VALUE, such as time=timestamp, got {option!r}.")
        is_list = key in {"keep_fields", "drop_fields", "service"} and key in settings
        settings[key] = f"{settings[key]},{value}" if is_list else value
    return settings
