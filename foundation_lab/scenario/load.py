"""Loads a scenario from a file, a dict or text, with overrides and the tables that it refers to."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial, reduce
from itertools import product
from pathlib import Path
from typing import TYPE_CHECKING, Any

from pydantic import ValidationError

from foundation_lab._shell_hints.shell import quoted
from foundation_lab.errors import InvalidFile, nearest, warn
from foundation_lab.output.reservation import expanded
from foundation_lab.recording.objectives.declaring import Objective, valid_limit
from foundation_lab.recording.storage.forks import require_threads
from foundation_lab.scenario.checks.warnings import scenario_warnings
from foundation_lab.scenario.inline import is_inline
from foundation_lab.scenario.model import Scenario
from foundation_lab.scenario.override_values import Overrides, override_texts
from foundation_lab.scenario.replicas import with_replica_sets
from foundation_lab.scenario.sections.base.table_section import (
    Content,
    InvalidTable,
    tables_in,
    with_parts,
)
from foundation_lab.scenario.sections.what_if.changes import with_what_ifs
from foundation_lab.scenario.shipped import scenario_file, shipped
from foundation_lab.scenario.times_of_day import with_times_as_seconds
from foundation_lab.scenario.yaml.diagnostics import Place, Problem, dotted, shortened
from foundation_lab.scenario.yaml.document import Document, read_yaml, validated
from foundation_lab.scenario.yaml.in_memory import (
    DICT,
    TEXT,
    document_of_dict,
    document_of_text,
)
from foundation_lab.simulation.checks.overrides import warn_of_ignored_overrides

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from foundation_lab.recording.retention import Keep
    from foundation_lab.scenario.sections.base.section import Section
    from foundation_lab.scenario.sections.base.table_section import Note
    from foundation_lab.scenario.yaml.diagnostics import DataPath

__all__ = ["complete_scenario", "load_scenario", "scenario_of", "scenario_warnings", "with_variant"]


def load_scenario(
    path: str | Path | Mapping[str, Any],
    *,
    variant: str | None = None,
    overrides: Overrides = (),
    seed: int | None = None,
    until: float | None = None,
    keep: Keep | None = None,
    note: Callable[[str], object] | None = None,
) -> Scenario:
    """Return the scenario in a file, a dict or YAML text, validated and ready to be built.

    Tables are copied into the scenario, so the scenario can be run again without their files. The
    scenario file may refer only to tables in its own folder or below; an override may refer to
    tables anywhere. For a dict or text, that folder is the working directory.

    Args:
        path: The YAML file, a name that `scenario_file` finds, a dict, or multi-line YAML text.
        variant: The variant to apply; by default none.
        overrides: Further changes, as a dict or as texts such as ``services.db.concurrency=8``,
            whose value is YAML. A change to ``faults[0]`` creates the list if the file has none.
        seed: Seed that replaces that of the file.
        until: Horizon in virtual seconds that replaces that of the file.
        keep: Data to keep of the run, in place of the file's `keep`.
        note: Called with a line of text about each table that is read, and about each part of a
            group of rules that Prometheus would refuse.

    Raises:
        InvalidFile: The file, an override or a table is invalid; the message lists all problems.
    """
    changes = override_texts(overrides)
    warn_of_ignored_overrides(changes, seed=seed, horizon=until, keep=keep)
    if seed is not None:
        changes.append(f"seed={seed}")
    if until is not None:
        changes.append(f"horizon={until!r}")
    if keep is not None:
        changes.append(f"keep={keep}")
    return complete_scenario(scenario_document(path), variant, changes, note)


def scenario_document(given: str | Path | Mapping[str, Any]) -> Document:
    """Return the unvalidated content of a scenario's file, name, dict or text."""
    if isinstance(given, Mapping):
        return document_of_dict(given)
    return document_of_text(str(given)) if is_inline(given) else read_yaml(scenario_file(given))


def complete_scenario(
    document: Document,
    variant: str | None,
    changes: Sequence[str],
    note: Callable[[str], object] | None = None,
) -> Scenario:
    """Return the scenario in a document with the content of its tables; see `load_scenario`."""
    if variant is not None:
        document = with_variant(document, variant)
    scenario = scenario_of(document, changes)
    if note is not None and scenario.alerts:
        from foundation_lab.scenario.sections.alerts import alert_rules  # noqa: PLC0415  (slow to import)

        changed = reduce(Document.overridden, changes, document)
        alert_rules.note_inline_groups(scenario.alerts, changed, "alerts", note)
    has_tables = next(_sources(scenario), None) is not None
    if not has_tables and scenario.what_if is None:
        return scenario
    changed = with_replica_sets(reduce(Document.overridden, changes, document))
    if has_tables:
        scenario = _with_tables(scenario, changed, note)
    return with_what_ifs(scenario, changed.place)


def scenario_of(document: Document, overrides: Sequence[str] = ()) -> Scenario:
    """Return the scenario in a document, without reading its tables; see `load_scenario`."""
    scenario = validated(
        document,
        Scenario,
        overrides=overrides,
        expand=with_replica_sets,
        convert=with_times_as_seconds,
        schema_file=shipped("scenarios") / "scenario.schema.json",
    )
    if scenario.objectives:
        changed = reduce(Document.overridden, overrides, document)
        if problems := list(_invalid_limits(scenario, changed)):
            raise InvalidFile(*problems)
    return scenario


def with_variant(document: Document, variant: str) -> Document:
    """Return the document of a scenario with the changes of a variant applied.

    Raises:
        InvalidFile: The variant does not exist, or one of its changes is invalid.
    """
    given = document.data.get("variants")
    variants = given if isinstance(given, dict) else {}
    changes = variants.get(variant)
    if variant in variants and not isinstance(changes, list):
        problem = f"Variant {shortened(variant)} must be a list of overrides"
        hint = f"write it as {variant}: [{_as_changes(changes) or 'services.db.concurrency=8'}]"
        raise InvalidFile(Problem.at(document.place(("variants", variant)), problem, hint))
    if not isinstance(changes, list):
        near = nearest(variant, variants)
        names = ", ".join(variants) or "none"
        hint = f"did you mean {near[0]!r}?" if near else f"available: {names}"
        place = document.place(("variants",))
        raise InvalidFile(Problem.at(place, f"Unknown variant {shortened(variant)}", hint))
    for number, change in enumerate(changes):
        place = document.place(("variants", variant, number))
        document = document.overridden(str(change), at=place)
    return document


def _invalid_limits(scenario: Scenario, document: Document) -> Iterator[Problem]:
    """Yield the problems of limits as the user wrote them, which only the document still has."""
    metrics = [Objective(each.client, each.metric).name for each in scenario.objectives]
    pairs = zip(metrics, scenario.objectives, strict=True)
    lower = [metric for metric, each in pairs if each.at_least is not None]
    for (number, metric), side in product(enumerate(metrics), ("at_least", "at_most")):
        path = ("objectives", number, side)
        limit, place = document.part(*path).data, document.place(path)
        is_stored = place == Place(document.name) and document.name != DICT
        if limit is None or is_stored:
            continue
        try:
            valid_limit(side, metric, limit, lower)
        except ValueError as error:
            yield Problem.at(place, str(error), path=path)


def _as_changes(changes: object, above: str = "") -> str:
    """Return a mapping, which may be nested, as the items of a list of changes."""
    if not isinstance(changes, dict):
        return f"{above[:-1]}={changes}" if above else str(changes or "")
    return ", ".join(_as_changes(value, f"{above}{key}.") for key, value in changes.items())


def _sources(scenario: Scenario) -> Iterator[tuple[DataPath, str, Callable[[Path, Note], Section]]]:
    """Yield the key and name of each table or recording, and the function that reads it."""
    for path, section in tables_in(scenario):
        yield (*path, "file"), str(section.file), section.read
    for name, workload in scenario.workloads.items():
        if workload.kind == "replay" and workload.recording is not None:
            read = partial(workload.read, services=scenario.services)
            yield ("workloads", name, "recording"), workload.recording, read


def _with_tables(
    scenario: Scenario, document: Document, note: Callable[[str], object] | None
) -> Scenario:
    """Return the scenario with the names of tables replaced by their content."""
    require_threads()
    parts: dict[DataPath, Section] = {}
    problems: list[object] = []
    for key, name, read in _sources(scenario):
        path, place = key[:-1], document.place(key)
        try:
            report = partial(_report, name, scenario.horizon, note)
            parts[path] = read(_located(document, key, name), report)
        except InvalidFile as error:
            problems += error.problems
        except ValidationError as error:
            problems += [Problem.at(place, text, path=path) for text in _texts(error)]
        except ValueError as error:
            problems.append(Problem.at(place, str(error), path=path))
    if problems:
        raise InvalidFile(*problems)
    try:
        filled: Scenario = with_parts(scenario, parts)
    except InvalidTable as refused:
        place = document.place(refused.path)
        texts = _texts(refused.error)
        raise InvalidFile(*(Problem.at(place, t, path=refused.path) for t in texts)) from None
    return filled


def _report(
    name: str, horizon: float, note: Callable[[str], object] | None, content: Content
) -> None:
    """Note what a file contains. If nobody reads notes, its problems become warnings."""
    if note is None:
        for problem in content.problems:
            warn(problem)
        return
    text = f"{name}: {content.text}"
    if content.end is not None and content.end < 0.95 * horizon:
        text += (
            f"; the data covers only {content.end:g} s of the {horizon:g} s run, and no requests "
            "arrive afterwards"
        )
    note("\n".join([text, *content.problems]))


def _texts(error: ValidationError) -> list[str]:
    return [each["msg"].removeprefix("Value error, ") for each in error.errors()]


def _located(document: Document, path: DataPath, name: str) -> Path:
    """Return the path of a table, which is relative to the scenario file.

    In an override it is relative to the current folder.

    Raises:
        InvalidFile: The table does not exist, or is outside the folder of a scenario file that
            refers to it.
    """
    place = document.place(path)
    folder = Path(document.name).parent
    in_file = place.line > 0 or place.file == DICT
    file = folder / name if in_file else expanded(name)
    is_outside = in_file and not file.resolve().is_relative_to(folder.resolve())
    if is_outside and document.name in {DICT, TEXT}:
        message = f"{shortened(name)} is outside the working directory"
        hint = f"copy it there, or allow it explicitly with overrides={f'{dotted(path)}={name}'!r}"
    elif is_outside:
        message = f"{shortened(name)} is outside the scenario's directory"
        hint = (
            f"copy it there, or allow it explicitly with --set {quoted(f'{dotted(path)}={name}')}"
        )
    elif not (file.is_file() or (path[-1] == "recording" and file.is_dir())):
        near = nearest(file.name, (each.name for each in file.parent.glob("*")))
        message = f"File {shortened(str(file))} not found"
        hint = f"did you mean {near[0]!r}?" if near else "check the path"
    else:
        return file
    raise InvalidFile(Problem.at(place, message, hint, path=path, value=shortened(name)))
