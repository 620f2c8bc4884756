"""Commands that list what the package contains, and validate scenarios."""

from __future__ import annotations

import re
from importlib.util import find_spec
from pathlib import Path
from typing import Annotated, Any

import typer

from foundation_lab.cli.app import (
    UNUSABLE,
    AsJson,
    EventPattern,
    Overrides,
    app,
    examples,
    matching,
    print_json,
    refuse,
    say,
    show,
)
from foundation_lab.cli.models import users_code
from foundation_lab.cli.output_files import created
from foundation_lab.errors import InvalidFile

EXTRAS = {"openai": "agent-frameworks"}
"""The optional packages that notebooks import, and the extras that install them."""


@app.command(epilog=examples("events", "events circuit_breaker --json"))
def events(pattern: EventPattern = "**", as_json: AsJson = False) -> None:
    """List the built-in event types, with fields and units."""
    from foundation_lab.telemetry import catalogue, describe, fields_of

    matches = matching(pattern)
    classes = [cls for cls in catalogue.classes() if matches(cls.event_name)]
    if not classes:
        names = [cls.event_name for cls in catalogue.classes() if pattern in cls.event_name]
        hint = f" (similar names: {', '.join(names[:5])})" if names else ""
        refuse(
            f"No event matches {pattern!r}{hint}. Run 'foundation-lab events' to list all events."
        )
    if as_json:
        print_json(
            [
                {
                    "name": cls.event_name,
                    "description": describe(cls),
                    "fields": [
                        {
                            "name": field.name,
                            "kind": field.kind,
                            "type": field.type_name,
                            "unit": field.unit,
                        }
                        for field in fields_of(cls)
                    ],
                }
                for cls in classes
            ]
        )
        return
    for cls in classes:
        numbers = ", ".join(f"{f.name} ({f.unit})" for f in fields_of(cls) if f.unit is not None)
        labels = ", ".join(f.name for f in fields_of(cls) if f.unit is None)
        print(f"{cls.event_name.removeprefix('foundation.')}\n    {describe(cls)}")
        print(f"    measurements: {numbers or 'none'}; metadata: {labels or 'none'}")
        print(f"    stored as: {cls.event_name}")


@app.command(epilog=examples("validate first_run"))
def validate(
    scenarios: Annotated[
        list[Path],
        typer.Argument(
            metavar="SCENARIO", help="Scenario files, scenario names or model functions."
        ),
    ],
    overrides: Overrides = None,
    as_json: AsJson = False,
) -> None:
    """Validate scenario files and list every problem.

    Variants and sweeps are checked too. A model function, such as model.py:shop, is imported and
    called, but its simulation is not run.
    """
    from foundation_lab.experiments.harness.models.files import reference_in
    from foundation_lab.scenario.shipped import shipped_function

    results: list[dict[str, Any]] = []
    for path in scenarios:
        place = Path(shipped_function(path) or path)
        check = _check_function if reference_in(place) else _check_scenario
        try:
            about, notes, warnings = check(place, overrides or [])
        except InvalidFile as error:
            say(str(error))
            problems = [str(problem) for problem in error.problems]
            results.append({"file": str(path), "valid": False, "problems": problems})
        else:
            results.append({"file": str(path), "valid": True, "problems": []})
            for note in notes:
                say(f"{path}: note: {note}")
            for warning in warnings:
                results[-1].setdefault("warnings", []).append(warning)
                say(f"{path}: note: {warning}")
            if not as_json:
                show(f"{path}: valid ({about})")
    if as_json:
        print_json(results)
    if not all(result["valid"] for result in results):
        raise typer.Exit(UNUSABLE)


def _check_scenario(path: Path, overrides: list[str]) -> tuple[str, list[str], list[str]]:
    """Return a scenario's name and seed, its notes and its warnings, or raise `InvalidFile`."""
    from foundation_lab.experiments.harness.models.scenario import ScenarioSource
    from foundation_lab.scenario.checks.volume import refuse_excessive_load
    from foundation_lab.scenario.load import load_scenario, scenario_warnings

    notes: list[str] = []
    scenario = load_scenario(path, overrides=overrides, note=notes.append)
    refuse_excessive_load(scenario)
    source = ScenarioSource(path, overrides)
    for setting in source.declared():
        source.model(setting)
    return f"{scenario.name}, seed {scenario.seed}", notes, list(scenario_warnings(scenario))


def _check_function(path: Path, overrides: list[str]) -> tuple[str, list[str], list[str]]:
    """Do the same for a model function."""
    from foundation_lab.experiments.harness.failures import error_text
    from foundation_lab.experiments.harness.models.function import FunctionSource
    from foundation_lab.experiments.harness.models.source import function_of
    from foundation_lab.telemetry.muting import notifying

    with users_code(), notifying(is_allowed=False):
        source = FunctionSource(function_of(path)).changed(overrides, None, None, None)
        try:
            source = source.checked()
            about, returned = f"{source.call}, seed {source.effective_seed}", source.build()
        except Exception as error:  # the user's function may raise anything
            raise InvalidFile(f"{path}: {source.redacted(error_text(error))}") from error
    if returned is None:
        raise InvalidFile(f"{path}: The model function returned None. Return the simulation.")
    return about, [], []


@app.command(epilog=examples("schema > scenario.schema.json"))
def schema() -> None:
    """Print the JSON Schema for scenario files.

    Editors can use it for completion and validation.
    """
    from foundation_lab.scenario.model import Scenario
    from foundation_lab.scenario.yaml.document import schema as json_schema

    print_json(json_schema(Scenario))


@app.command(
    "list",
    epilog=examples("list", "list scenarios"),
)
def list_scenarios(
    folder: Annotated[
        Path | None,
        typer.Argument(
            metavar="DIR",
            help="Directory to list. Defaults to ./scenarios if it exists, or else the bundled "
            "scenarios.",
        ),
    ] = None,
    as_json: AsJson = False,
) -> None:
    """List the available scenarios with a short description."""
    from foundation_lab.scenario.shipped import shipped, shipped_functions

    own = Path("scenarios") if folder is None else folder
    by_name = folder is None and not own.is_dir()
    folder = shipped("scenarios") if by_name else own
    if not folder.is_dir():
        refuse(f"{folder}: no such folder")
    rows = []
    for path in sorted(folder.glob("*.y*ml")):
        try:
            description = _description(path, check=not by_name)
        except InvalidFile as error:
            description = f"cannot be used: {str(error).splitlines()[0]}"
        rows.append({"file": str(path), "description": description})
    if as_json:  # programs open each of these files as a scenario
        print_json(rows)
        return
    if folder.resolve() == shipped("scenarios").resolve():
        for name, file in shipped_functions().items():
            place = name if by_name else f"{folder / file.name}:{name}"
            rows.append({"file": place, "description": _description(file, check=False)})
        rows.sort(key=lambda row: Path(row["file"]).name)
    for row in rows:
        question = re.split(r"(?<=[.?!]) ", row["description"], maxsplit=1)[0]
        show(f"{Path(row['file']).stem if by_name else row['file']}\n    {question}")


def _description(path: Path, *, check: bool) -> str:
    """Return the description of a scenario; the tables that it refers to are not read.

    `check` validates the file, which takes most of the time. Bundled files are valid.

    Raises:
        InvalidFile: The file is not a YAML document, or it was checked and is invalid.
    """
    from foundation_lab.scenario.descriptions import description_in

    if check:
        from foundation_lab.scenario.load import scenario_of
        from foundation_lab.scenario.yaml.document import read_yaml

        scenario_of(read_yaml(path))
    return description_in(path)


@app.command(
    epilog=examples("notebooks && jupyter lab notebooks"),
)
def notebooks(
    folder: Annotated[
        Path, typer.Argument(metavar="DIR", help="Destination directory, created if necessary.")
    ] = Path("notebooks"),
) -> None:
    """Copy the example notebooks into a directory.

    Their data and saved outputs are copied too. Existing files are never overwritten.
    """
    from foundation_lab._shell_hints.installation import missing
    from foundation_lab.scenario.shipped import shipped

    bundled = shipped("notebooks")
    if folder.exists() and not folder.is_dir():
        refuse(f"{folder} is a file. Specify a directory for the notebooks.")
    for original in sorted([*bundled.glob("data/*.*"), *bundled.glob("with_outputs/**/*.*")]):
        copy = folder / original.relative_to(bundled)
        copy.parent.mkdir(parents=True, exist_ok=True)
        created(copy, original.read_bytes())
    for original in sorted(bundled.glob("*.ipynb")):
        copy = folder / original.name
        if created(copy, original.read_bytes()):
            show(copy)
        else:
            say(f"Skipped {copy}, which already exists.")
        text = original.read_text(encoding="utf-8")
        for package, extra in EXTRAS.items():
            if f"import {package}" in text and find_spec(package) is None:
                say(f"note: {copy} requires {missing(package, extra, alone=True)}")
