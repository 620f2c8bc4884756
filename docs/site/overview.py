"""The first page of the API reference, `docs/api.md`: the main names by task, then the packages.

Each name links to its source file. The site replaces these links with the name's reference page.
"""

from __future__ import annotations

import inspect
from pathlib import Path
from pkgutil import resolve_name
from textwrap import wrap

from docs.site.reference import PACKAGES, summary

MAIN_NAMES = {
    "Build a model": {
        "Simulation": "guide/model",
        "Backend": "guide/model",
        "Workload": "guide/model",
        "poisson": "guide/model",
        "exponential": "guide/model",
        "inject": "guide/model",
        "Retry": "guide/services",
        "CircuitBreaker": "guide/services",
        "CustomService": "guide/custom",
        "agents.AgentRegistry": "guide/agents",
        "agents.Coordinator": "guide/agents",
    },
    "Run and record": {
        "lab.run": "guide/model",
        "lab.record": "guide/application",
        "telemetry.emit": "guide/application",
        "telemetry.span": "guide/application",
        "Recording": "guide/dataframes",
        "lab.load": "files",
    },
    "Explore": {
        "lab.overview": "guide/explore",
        "lab.percentiles": "guide/explore",
        "lab.histogram": "guide/explore",
        "lab.trends": "guide/explore",
        "lab.correlations": "guide/explore",
        "lab.anomalies": "guide/explore",
        "lab.breakdown": "guide/latency",
        "lab.Analysis": "guide/explore",
    },
    "Replay and compare": {
        "lab.replay": "guide/replay",
        "lab.compare": "guide/replay",
        "lab.impact": "guide/replay",
        "lab.repeatable": "verdicts",
        "lab.sweep": "guide/experiments",
        "lab.find": "guide/experiments",
    },
    "Test": {
        "Simulation.add_objectives": "guide/slos",
        "lab.gate": "guide/test",
        "lab.fault_sweep": "guide/faults",
        "lab.explain": "guide/protocols",
        "testing.assert_event": "guide/test",
        "testing.refute_event": "guide/test",
        "testing.virtual_time": "virtual_time",
    },
    "Report": {
        "lab.plot": "gallery",
        "lab.report": "guide/report",
    },
    "Add-ons": {
        "lab.read": "inputs",
        "lab.investigate": "incidents",
        "lab.backtest": "guide/alerts",
        "lab.learn": "forecasts",
    },
}
"""For each task, the names as users write them, each with the manual page that explains it."""

FURTHER_ANALYSES = {
    "Tables of a run": [
        "time_series",
        "heat_map",
        "resource_usage",
        "worker_pools",
        "service_map",
        "journeys",
    ],
    "Following requests": [
        "critical_path",
        "self_times",
        "causes",
        "effects",
        "affected",
        "correlate",
    ],
    "Simulation output": [
        "warm_up",
        "steady_state",
        "run_length",
        "batch_means",
        "confidence_interval",
    ],
    "Queueing theory": ["mmc", "erlang_c", "littles_law"],
}
"""Functions of `analytics` that few programs need, and that are therefore only named."""

INTRODUCTION = """# API reference

Most programs need only the names on this page. Import them, or their packages, from
`foundation_lab`. Follow a name for its parameters and examples, or call `help` on it, as in
`help(lab.run)`.
"""
OTHER_NAMES = """## Packages

The site that `make docs` builds has a page for every public class and function of these packages:
"""


def page() -> str:
    """Return the Markdown of the page."""
    names = [name for guides in MAIN_NAMES.values() for name in guides]
    lines = [INTRODUCTION, f"```python\n{_import_of(names)}\n```\n"]
    for task, guides in MAIN_NAMES.items():
        lines += [f"## {task}\n", "| Name | Summary | Page |", "|---|---|---|"]
        lines += [_row(name, guide) for name, guide in guides.items()]
        lines.append("")
    lines.append("## Further analyses\n")
    for subject, functions in FURTHER_ANALYSES.items():
        lines.append(f"- {subject}: {', '.join(_link(f'analytics.{each}') for each in functions)}")
    lines += ["", OTHER_NAMES, ", ".join(_link(each) for each in PACKAGES if "." not in each)]
    return "\n".join(lines) + "\n"


def value_of(name: str) -> object:
    """Return the object that a name such as ``lab.run`` refers to."""
    return resolve_name(f"foundation_lab:{name}")


def _row(name: str, guide: str) -> str:
    return f"| {_link(name)} | {summary(value_of(name))} | [{Path(guide).name}]({guide}.md) |"


def _link(name: str) -> str:
    path = Path(inspect.getfile(inspect.unwrap(value_of(name)))).parts
    source = "/".join(path[-path[::-1].index("foundation_lab") - 1 :])
    return f"[`{name}`](../{source})"


def _import_of(names: list[str]) -> str:
    """Return the import statements for some names, in lines that the formatter leaves alone."""
    statement = "from foundation_lab import "
    imported = ", ".join(dict.fromkeys(name.partition(".")[0] for name in names))
    return "\n".join(statement + line.rstrip(",") for line in wrap(imported, 80 - len(statement)))
