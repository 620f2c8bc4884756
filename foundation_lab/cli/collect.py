"""The command ``collect``: the telemetry of a running application as a saved recording."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated, Final

import typer

from foundation_lab import lab
from foundation_lab.cli.app import OK, UNUSABLE, Force, app, examples, note, refuse, say, show
from foundation_lab.cli.importing import report_and_answer

_USUAL_PORT: Final = 4318
"""Where OpenTelemetry's exporters for HTTP send by default."""


@app.command(
    context_settings={"allow_interspersed_args": False},
    epilog=examples("collect --out runs/app -- python3 app.py"),
)
def collect(
    command: Annotated[
        list[str] | None,
        typer.Argument(
            metavar="-- COMMAND",
            help="Command that starts an application instrumented with OpenTelemetry, such as "
            "'opentelemetry-instrument python app.py'. If omitted, listen until Ctrl-C.",
        ),
    ] = None,
    out: Annotated[
        Path | None,
        typer.Option("--out", metavar="DIR", help="Output directory. Defaults to runs/collected."),
    ] = None,
    rules: Annotated[
        list[Path] | None,
        typer.Option(
            metavar="FILE", help="Evaluate these alert rules and print their alerts. Repeatable."
        ),
    ] = None,
    until: Annotated[
        str | None, typer.Option(metavar="TIME", help="Stop after this duration, such as 15m.")
    ] = None,
    port: Annotated[
        int | None,
        typer.Option(
            metavar="N",
            help=f"Port to listen on at 127.0.0.1. Defaults to {_USUAL_PORT}, or a free port when "
            "running a command.",
        ),
    ] = None,
    keep: Annotated[
        str | None,
        typer.Option(metavar="TIME", help="Keep only the most recent telemetry, such as 2h."),
    ] = None,
    keep_received: Annotated[
        bool,
        typer.Option("--keep-received", help="Also keep the raw telemetry in DIR.received."),
    ] = False,
    with_report: Annotated[
        bool,
        typer.Option("--report/--no-report", help="Write report.html to the output directory."),
    ] = True,
    force: Force = False,
) -> None:
    """Record a running application via OpenTelemetry (OTLP/HTTP).

    Signals such as Ctrl-C are forwarded to the command, and collect exits with the command's exit
    code. If collect itself is killed, import the DIR.received directory to recover the telemetry.
    """
    from foundation_lab import collecting
    from foundation_lab.output.ownership import RECORDING, REPORT_NAME
    from foundation_lab.output.reservation import expanded, require_replaceable
    from foundation_lab.recording.reprs import understood

    if out is not None:
        require_replaceable(expanded(out), RECORDING, force=force, cli=True)
    if port is None:
        port = 0 if command else _USUAL_PORT
    all_rules = [rule for file in rules or () for rule in lab.read_rules(file, note)]
    try:
        recording, folder, exit_code, _ = collecting.collect(
            command or (),
            out=out,
            rules=all_rules,
            until=until,
            port=port,
            keep=keep,
            keep_received=keep_received,
            force=force,
            note=say,
        )
    except ValueError as error:
        refuse(str(error))
    if recording is not None and folder is not None:
        for text in understood(recording.facts):
            say(text)
        show(folder)
        if with_report:
            report_and_answer(recording, folder / REPORT_NAME)
    if exit_code is None:
        exit_code = UNUSABLE if recording is None else OK
    # The codes of Windows have 32 bits, and Python passes on only signed numbers.
    raise typer.Exit(exit_code - 2**32 if exit_code >= 2**31 else exit_code)
