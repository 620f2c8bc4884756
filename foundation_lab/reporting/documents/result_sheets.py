"""The numbers behind a sweep, a gate, a search or a similar result, as sheets of a workbook."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

import polars as pl

from foundation_lab.reporting.tables import Table, table_of

if TYPE_CHECKING:
    from collections.abc import Callable

_LONGEST_TITLE: Final = 21
"""With " intervals", this fills the 31 characters that Excel allows in a sheet's name."""


def sheets_of(result: object, title: str) -> list[Table]:
    """Return the sheets of a result, named after its section; none for any other object."""
    kind = type(result)
    if not kind.__module__.startswith("foundation_lab.") or kind.__name__ not in _FRAMES:
        return []
    (name, main), *details = _FRAMES[kind.__name__](result).items()
    title = title or name
    frames = {title: main} | {f"{title[:_LONGEST_TITLE]} {part}": frame for part, frame in details}
    return [table_of(frame.fill_nan(None), name) for name, frame in frames.items() if len(frame)]


def _of_sweep(results: Any) -> dict[str, pl.DataFrame]:
    """Return a row per setting with a column per metric, then the intervals and the runs."""
    summary: pl.DataFrame = results.summary(*(metric.name for metric in results.metrics()))
    by_metric = summary.partition_by("metric", maintain_order=True)
    parameters = summary.columns[: summary.columns.index("metric")]
    columns = [rows[name] for rows in by_metric[:1] for name in parameters]
    columns += [rows["estimate"].alias(rows["metric"][0]) for rows in by_metric]
    return {"sweep": pl.DataFrame(columns), "intervals": summary, "runs": results.frame}


def _of_gate(verdicts: Any) -> dict[str, pl.DataFrame]:
    """Return a row per objective, and a row per objective and seed."""
    objectives, runs = [], []
    for objective in verdicts.objectives:
        by_seed = objective.observations
        values = [float(each.value) for each in by_seed.values() if each.value is not None]
        objectives.append(
            {
                "objective": objective.name,
                "verdict": objective.verdict,
                "runs": len(by_seed),
                "runs met": len(by_seed) - len(objective.misses),
                "min": min(values, default=None),
                "max": max(values, default=None),
            }
        )
        runs += [
            {"objective": objective.name, "seed": seed, "observed": each.value, "met": each.met}
            for seed, each in by_seed.items()
        ]
    parts = {"gate": objectives, "runs": runs}
    return {name: pl.DataFrame(rows, infer_schema_length=None) for name, rows in parts.items()}


_FRAMES: Final[dict[str, Callable[[Any], dict[str, pl.DataFrame]]]] = {
    "Results": _of_sweep,
    "Verdicts": _of_gate,
    "Found": lambda found: {"search": found.steps, "runs": found.results.frame},
    "Best": lambda best: {"ranking": best.frame},
    "Impact": lambda impact: {"fault impact": impact.table},
    "Checked": lambda checked: {"validation": checked.frame},
    "Assessment": lambda assessment: {"alert assessment": assessment.summary},
}
"""The frames of each result, by the name of its class, since most belong to a higher layer."""
