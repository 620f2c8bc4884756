"""The first page of the API reference, `docs/api.md`: the main names by task, then the packages.

Each name links to its source file. The site replaces these links with the name's reference page.
"""

from __future__ import annotations

import inspect
from pathlib import Path
from pkgutil import resolve_name
from textwrap import wrap

from docs.site.reference import PACKAGES, summary

DOCS = Path(__file__).parents[1]

MAIN_NAMES = {
    "Build a model": {
        "Simulation": "model_functions.md",
        "Backend": "services/backend.md",
        "Workload": "workloads.md",
        "poisson": "workloads.md",
        "exponential": "workloads.md",
        "Retry": "services/retry.md",
        "CircuitBreaker": "services/circuit_breaker.md",
        "inject": "faults.md",
        "agents.AgentRegistry": "agents.md",
        "agents.Coordinator": "agents.md",
    },
    "Run and record": {
        "lab.run": "model_functions.md",
        "lab.record": "start/simpy_clinic.md",
        "Recording": "analyses/run_tables.md",
    },
    "Explore": {
        "lab.percentiles": "analyses/percentiles.md",
        "lab.histogram": "analyses/percentiles.md",
        "lab.trends": "analyses/trends.md",
        "lab.correlations": "analyses/correlations.md",
        "lab.anomalies": "analyses/anomalies.md",
        "lab.breakdown": "analyses/journeys.md",
        "lab.Analysis": "analytics.md",
    },
    "Replay and compare": {
        "lab.replay": "start/one_change.md",
        "lab.compare": "start/one_change.md",
        "lab.impact": "faults.md",
        "lab.sweep": "experiments.md",
        "lab.find": "experiments.md",
    },
    "Test": {
        "testing.assert_event": "testing/assertions.md",
        "testing.refute_event": "testing/assertions.md",
        "testing.virtual_time": "testing/virtual_time.md",
        "lab.gate": "objectives.md",
        "telemetry.emit": "start/own_application.md",
    },
    "Report": {
        "lab.plot": "plots.md",
        "lab.report": "views.md",
    },
    "Add-ons": {
        "lab.read": "telemetry_files.md",
        "lab.investigate": "analyses/investigate.md",
    },
}
"""For each task, the names as users write them, each with the manual page that explains it."""

INTRODUCTION = """# API reference

Most programs need only the names on this page, which are grouped by task. Follow a name for its
parameters and examples, or call `help` on it, as in `help(lab.run)`. Everything else is in the
[packages](#packages) listed at the end.
"""
OTHER_NAMES = """## Packages

Import a package from the top level, as in `from foundation_lab import services`. The complete
reference, with a page for every public class and function, is part of the documentation site that
`make docs` builds.
"""


def page() -> str:
    """Return the Markdown of the page."""
    lines = [INTRODUCTION]
    for task, guides in MAIN_NAMES.items():
        lines += [f"## {task}\n", f"```python\n{_import_of(list(guides))}\n```\n"]
        lines += ["| Name | Summary | Guide |", "|---|---|---|"]
        lines += [f"{_row(name)} [{_title(guide)}]({guide}) |" for name, guide in guides.items()]
        lines.append("")
    lines += [OTHER_NAMES, "| Package | Summary |", "|---|---|"]
    lines += [_row(package) for package in PACKAGES if "." not in package]
    return "\n".join(lines) + "\n"


def value_of(name: str) -> object:
    """Return the object that a name such as ``lab.run`` refers to."""
    return resolve_name(f"foundation_lab:{name}")


def _row(name: str) -> str:
    value = value_of(name)
    path = Path(inspect.getfile(inspect.unwrap(value))).parts
    source = "/".join(path[-path[::-1].index("foundation_lab") - 1 :])
    return f"| [`{name}`](../{source}) | {summary(value)} |"


def _title(guide: str) -> str:
    return (DOCS / guide).read_text(encoding="utf-8").partition("\n")[0].removeprefix("# ")


def _import_of(names: list[str]) -> str:
    """Return the import statements for some names, in lines that the formatter leaves alone."""
    statement = "from foundation_lab import "
    imported = ", ".join(dict.fromkeys(name.partition(".")[0] for name in names))
    return "\n".join(statement + line.rstrip(",") for line in wrap(imported, 80 - len(statement)))
