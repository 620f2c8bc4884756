"""The word lists and patterns by which the package gives a meaning to its input."""

import ast
import json
import re
from dataclasses import astuple, is_dataclass
from importlib import import_module
from pathlib import Path

FILE = "word_lists.json"

MODULES = (
    # Statuses and outcomes
    "tables.roles.statuses",
    "tables.roles.failure_marks",
    "formats.outcomes",
    "formats.tabular.flags",
    "formats.tabular.row_outcomes",
    "recording.texts.levels",
    # Headings, and the names of series and of fields in logs
    "tables.headings",
    "tables.table",
    "tables.roles.columns",
    "tables.roles.dialects",
    "tables.roles.time_columns",
    "analytics.analyses.anomalies.series_anomalies",
    "analytics.explore.frame_source.event_logs",
    "analytics.explore.frame_source.layout",
    "analytics.explore.frame_source.request_logs",
    "analytics.explore.frame_source.text_numbers",
    "analytics.explore.frame_source.time_choice",
    "formats.logs.plain_logs",
    "formats.logs.structured_logs",
    "formats.messages.log_tables",
    "formats.messages.records",
    "formats.metrics.metric_tables",
    "investigation.load",
    "investigation.sources.logs",
    "investigation.sources.metrics",
    "investigation.sources.owners",
    # Names in a user's SimPy model, function or test
    "simulation.simpy_models.contestants",
    "experiments.models.parameters",
    "experiments.selection.direction",
    "testing.time_limits",
    # Synonyms of fields and their values
    "testing.vacuity.repairs.fields",
    "testing.vacuity.repairs.spans",
    "testing.vacuity.repairs.values",
)
"""Every constant with text in these modules is frozen, so a new list beside the old is noticed."""

SINGLE_LISTS = (
    "alerting.notifying.receivers._SYNONYMS",
    "analytics.calls.recordings._LIKE_DURATION",
    "analytics.calls.recordings._LIKE_OUTCOME",
    "analytics.changes.populations._LABEL",
    "analytics.changes.populations._RESULT",
    "experiments.comparison.verdicts._HIGHER_IS_BETTER",
    "formats.logs.appended_fields._DURATION",
    "formats.tabular.call_tables._KINDS",
    "recording.calls._OUTCOME_OF_ERROR",
    "telemetry.context.OUTCOME_OF_EXCEPTION",
    "telemetry.event.SUBJECT_FIELDS",
)
"""The frozen lists of modules whose other constants have nothing to do with meanings."""

MESSAGES = {"analytics.explore.frame_source.layout._NO_DISTRIBUTION", "formats.logs.plain_logs.NO_TIMES", "tables.table.ONE_SHEET", "tables.table.UNLISTED_TIME", "testing.vacuity.repairs.spans._HOW_SPANS_END"}
"""The constants of `MODULES` that are text for people."""

FOR_REFUSED_INPUT = set()
"""New lists that are consulted only where the last release raised an error."""

MOVED = {
    "analytics.explore.frame_source.time_choice._INSTANT": "tables.roles.time_columns._INSTANT",
    "analytics.explore.frame_source.time_choice._SIZE": "tables.roles.time_columns._SIZE",
    "analytics.explore.frame_source.time_choice._UNNAMED": "tables.roles.time_columns._UNNAMED",
    "analytics.explore.frame_source.layout._PERCENTILE": "tables.roles.columns._PERCENTILE",
}
"""The present name of a list that was moved or renamed, by its released name."""


def save(release):
    lines = [f"{json.dumps(name)}: {json.dumps(words)}" for name, words in described().items()]
    (release / FILE).write_text("{\n" + ",\n".join(lines) + "\n}\n", encoding="utf-8")


def described():
    """Return each word list as JSON, by its module and name."""
    names = [f"{module}.{name}" for module in MODULES for name in constants_of(module)]
    found = {name: as_json(value_of(name)) for name in [*names, *SINGLE_LISTS]}
    return {name: each for name, each in found.items() if has_text(each) and name not in MESSAGES}


def value_of(name):
    module, _, constant = name.rpartition(".")
    return getattr(import_module(f"foundation_lab.{module}"), constant)


def has_text(value):
    return any(map(has_text, value)) if isinstance(value, list) else isinstance(value, str)


def constants_of(module):
    """Yield the upper-case names that a module assigns, as opposed to those that it imports."""
    source = Path(import_module(f"foundation_lab.{module}").__file__).read_bytes()
    for node in ast.parse(source).body:
        if isinstance(node, ast.Assign | ast.AnnAssign):
            for target in getattr(node, "targets", None) or [node.target]:
                if isinstance(target, ast.Name) and target.id.isupper():
                    yield target.id


def as_json(value):
    """Keep the order of sequences and dicts, because the first match often wins."""
    if isinstance(value, re.Pattern):
        return [value.pattern, value.flags]
    if isinstance(value, set | frozenset):
        return sorted(map(as_json, value), key=json.dumps)
    if isinstance(value, dict):
        return as_json(list(value.items()))
    if is_dataclass(value) and not isinstance(value, type):
        return as_json(astuple(value))
    if isinstance(value, list | tuple):
        return [as_json(each) for each in value]
    return value if isinstance(value, str | int | float) else None
