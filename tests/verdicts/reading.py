"""Gives the texts of each entry point to the checks of their sentences."""

from __future__ import annotations

from tests.verdicts.case import PERIODS, Case, Run
from tests.verdicts.sentences.of_cells import untruths_of_cell
from tests.verdicts.sentences.reader import Scene, untruths


def check_texts(case: Case) -> None:
    """Hold all that is said of a system against its events."""
    healthy, faulty = case.healthy, case.faulty
    runs = [faulty, *([case.changed] if case.system.change else [])]
    for run in [*runs, *([healthy] if case.is_thorough else [])]:
        _expect_truth(run, "the cell", cell_of(run))
        _expect_truth(run, "the report", read(report_of(run), scene_of(run)))
    _expect_truth(faulty, "impact", read(str(faulty.impact), scene_of(faulty)))
    for run in runs:
        _expect_truth(run, "what_changed", comparison_of(healthy, run))
    _expect_truth(faulty, "what_changed, swapped", comparison_of(faulty, healthy))


def scene_of(run: Run, usual: Run | None = None) -> Scene:
    case = run.case
    services = case.system.services
    if run.name == "changed":
        service, setting, value = case.system.change
        services = services | {service: services[service] | {setting: value}}
    return Scene(
        run.events,
        (usual or case.healthy).events if usual or run is case.faulty else None,
        services,
        without=lambda faults: case.without(faults).events,
        objectives=(None, *PERIODS),
        seed=case.seed,
    )


def read(text: str, scene: Scene) -> list[str]:
    found = untruths(" ".join(text.split()), scene)
    return [*found, f"in: {text}"] if found else []


def report_of(run: Run) -> str:
    """Return the answer and the findings."""
    return "\n".join([run.answer.text, *(text for _, text in run.findings)])


def cell_of(run: Run) -> list[str]:
    scene = scene_of(run)
    if run.case.system.is_function:  # a cell does not call the user's function
        scene.usual = None
    found = untruths_of_cell(run.recording._repr_html_(), scene)
    return [*found, f"in: {run.cell[:600]}"] if found else []


def comparison_of(before: Run, after: Run) -> list[str]:
    scene = scene_of(after, usual=before)
    found = read(str(before.changes_to(after)), scene)
    return found or [f"the table lacks {work}" for work in scene.unlisted]


def _expect_truth(run: Run, teller: str, found: list[str]) -> None:
    run.case.expect(f"{teller} of the {run.name} run is true", not found, "\n  ".join(["", *found]))
