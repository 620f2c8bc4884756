"""Notes on the settings of an ``alertmanager.yml`` that do not mean what they seem to say."""

from __future__ import annotations

from collections.abc import Iterator

from foundation_lab.scenario.sections.alerts.alertmanager_matchers import classic_matchers
from foundation_lab.scenario.yaml.data_paths import entries_of, texts_at, value_at
from foundation_lab.scenario.yaml.diagnostics import DataPath, Problem
from foundation_lab.scenario.yaml.document import Document


def notes_on(document: Document) -> Iterator[Problem]:
    """Yield the notes on a configuration that has been validated."""
    data = document.data
    lists = [(*route, "matchers") for route in _routes(document, ("route",))]
    lists += [("inhibit_rules", "*", f"{side}_matchers") for side in ("source", "target")]
    for path, text in (found for each in lists for found in texts_at(data, (*each, "*"))):
        is_unpaired = text.endswith("}") and not text.endswith('"}') and not text.startswith("{")
        if is_unpaired and (matchers := classic_matchers(text)):
            message = f"Alertmanager strips the closing brace and parses this as {matchers[-1]}"
            hint = "put the value in double quotes"
            yield Problem.at(document.place(path), message, hint, path=path)
    for key in ("mute_time_intervals", "time_intervals"):
        for path, zone in texts_at(data, (key, "*", "time_intervals", "*", "location")):
            if zone == "Local":
                message = "The Alertmanager host's time zone is unknown, so UTC is assumed"
                hint = "specify a time zone such as Europe/Berlin"
                yield Problem.at(document.place(path), message, hint, path=path)


def _routes(document: Document, path: DataPath) -> Iterator[DataPath]:
    """Yield the path of a route, and those of all routes below it."""
    yield path
    for number in entries_of(value_at(document.data, (*path, "routes"))):
        yield from _routes(document, (*path, "routes", number))
