"""Modules that have moved, so that programs can still import them by their released names."""

from __future__ import annotations

import sys
from collections.abc import Callable
from importlib import import_module
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Final

_PACKAGE: Final = "foundation_lab."

MOVED: Final = {
    "_guesses": "_interface.suggestions",
    "_suggestions": "_interface.suggestions",
    "alerting.on_series.beginning": "alerting.on_series.missing_history",
    "alerting.on_servers.cutting": "alerting.on_servers.pushdown",
    "alerting.series_rules": "alerting.on_series.rules",
    "analytics.changes.of_runs": "analytics.changes.single_runs",
    "analytics.changes.private": "analytics.changes.redaction",
    "analytics.changes.sides": "analytics.changes.populations",
    "analytics.changes.statements": "analytics.changes.stream_table",
    "analytics.detection": "analytics.frames_api.detection",
    "analytics.detection.values": "analytics.frames_api.detection.outliers",
    "analytics.detection.words": "analytics.frames_api.detection.captions",
    "analytics.investigation": "investigation",
    "analytics.investigation.blame": "investigation.attribution",
    "analytics.investigation.chance": "investigation.z_scores",
    "analytics.investigation.search.reach": "investigation.search.detection_limit",
    "analytics.named_series.of_frames": "analytics.named_series.frame_series",
    "analytics.named_series.of_services": "analytics.named_series.service_series",
    "analytics.named_series.of_work": "analytics.named_series.stream_series",
    "analytics.relations": "analytics.frames_api.relations",
    "analytics.replays.backlog": "analytics.metrics.backlog",
    "analytics.replays.ledger": "analytics.metrics.ledger",
    "analytics.replays.rule": "analytics.replays.degradation",
    "analytics.result": "presentation.result",
    "analytics.samples": "analytics.frames_api.samples",
    "analytics.series": "analytics.frames_api.series",
    "analytics.series.anomalies": "analytics.frames_api.detection.anomalies",
    "analytics.series.change_points": "analytics.frames_api.detection.change_points",
    "analytics.series.drift": "analytics.analyses.trends.latency_drift",
    "analytics.series.drifts": "analytics.frames_api.series.piecewise_trends",
    "analytics.series.slopes": "analytics.stats.slopes",
    "analytics.series.trends": "analytics.frames_api.detection.trends",
    "analytics.usage.figures": "analytics.usage.statistics",
    "analytics.usage.of_old_recordings": "analytics.usage.legacy",
    "analytics.usage.of_services": "analytics.usage.service_slots",
    "analytics.usage.of_simpy": "analytics.usage.simpy_models.resources",
    "analytics.usage.of_stores": "analytics.usage.simpy_models.stores",
    "experiments.across_seeds.answers": "experiments.across_seeds.result_frames",
    "experiments.across_seeds.courses": "experiments.across_seeds.mean_curves",
    "experiments.across_seeds.repeats": "experiments.across_seeds.reruns",
    "experiments.cautions.broken": "experiments.cautions.failed_runs",
    "experiments.cautions.unsettled": "experiments.cautions.run_length",
    "experiments.comparison.choice": "experiments.comparison.chart_selection",
    "experiments.comparison.courses": "experiments.comparison.time_series",
    "experiments.comparison.paths": "reporting.svg.paths",
    "experiments.fingerprint": "experiments.reuse.fingerprint",
    "experiments.forecasts.checked": "experiments.forecasts.validation",
    "experiments.forecasts.trust": "experiments.forecasts.reliability",
    "experiments.intervals": "recording.aggregates.intervals",
    "experiments.own_code": "_user_code.own_code",
    "experiments.plot": "experiments.comparison.plot",
    "experiments.pool": "experiments.running.pool",
    "experiments.reuse.uses": "experiments.reuse.references",
    "experiments.running.forwarding": "experiments.running.worker_warnings",
    "experiments.running.shipment": "experiments.running.model_transfer",
    "experiments.scenario_model": "experiments.models.scenario",
    "experiments.store": "experiments.reuse.store",
    "experiments.unfinished": "experiments.cautions",
    "experiments.worker": "experiments.running.worker",
    "formats.agents.strays": "formats.agents.reparenting",
    "formats.metrics.time_columns": "tables.roles.time_columns",
    "formats.tabular.columns": "tables.roles.columns",
    "formats.tabular.dialects": "tables.roles.dialects",
    "formats.tabular.jmeter_samples": "tables.roles.jmeter_samples",
    "formats.traces.sampling": "formats.sampling",
    "formats.traces.spans": "formats.spans",
    "recording.batches": "recording.storage.batches",
    "recording.columns": "recording.storage.columns",
    "recording.digest": "recording.storage.digest",
    "recording.forks": "recording.storage.forks",
    "recording.metrics.tracks": "recording.metrics.sampling",
    "recording.parquet_folder": "recording.storage.parquet_folder",
    "recording.parts": "recording.storage.parts",
    "recording.reader": "recording.recording",
    "recording.sessions.guessed_in_old_recordings": "recording.sessions.legacy",
    "recording.sessions.words": "recording.sessions.labels",
    "recording.strays": "recording.clock_outliers",
    "recording.tables": "recording.storage.tables",
    "recording.texts.shown": "recording.texts.redaction",
    "recording.traces.headings": "recording.traces.attribute_names",
    "recording.traces.placed": "recording.traces.call_table",
    "recording.traces.ticks": "recording.traces.span_order",
    "recording.traces.times": "recording.traces.self_times",
    "recording.work.counted": "recording.work.from_aggregates",
    "recording.work.fates": "recording.work.drained_rows",
    "recording.work.later": "recording.work.drain_results",
    "recording.work.own_events": "recording.work.custom_events",
    "recording.work.pieces": "recording.work.item_times",
    "reporting.answer": "reporting.key_findings",
    "reporting.answer.of_imports": "reporting.key_findings.imported_requests",
    "reporting.answer.of_metrics": "reporting.key_findings.imported_metrics",
    "reporting.answer.of_simulations": "reporting.key_findings.simulated_runs",
    "reporting.answer.trouble": "reporting.key_findings.component_issues",
    "reporting.cells": "reporting.notebook_html",
    "reporting.figure": "reporting.plotly.figure",
    "reporting.figures": "reporting.plotly",
    "reporting.frames": "summary.tables.frames",
    "reporting.impact.account": "reporting.impact.report_data",
    "reporting.impact.amplifiers": "analytics.replays.reactions",
    "reporting.impact.excess": "reporting.impact.effect",
    "reporting.impact.measuring": "experiments.replays.measuring",
    "reporting.impact.periods": "analytics.replays.periods",
    "reporting.impact.twins": "experiments.replays.counterfactuals",
    "reporting.of_agents": "reporting.agent_sections",
    "reporting.of_recordings": "reporting.recording_charts",
    "reporting.of_recordings.bars": "reporting.recording_charts.timelines",
    "reporting.of_results": "reporting.result_plots",
    "reporting.of_results.guesses": "reporting.result_plots.inference",
    "reporting.picture": "reporting.svg",
    "reporting.picture.inline": "reporting.views.inline",
    "reporting.picture.shades": "reporting.svg.colour_scale",
    "reporting.summary": "summary",
    "reporting.svg.placing": "reporting.svg.coordinates",
    "reporting.units": "formatting",
    "simulation.active_queue_management": "simulation.queues.shedding",
    "simulation.asyncio_loop.clock": "simulation.asyncio_loop.clocks.clock",
    "simulation.asyncio_loop.places": "simulation.asyncio_loop.locations",
    "simulation.distributions": "distributions",
    "simulation.ending.call_watch": "simulation.ending.unstarted_calls",
    "simulation.ending.look_ahead": "simulation.ending.drain",
    "simulation.events": "simulation.kernel.events",
    "simulation.faults": "faults",
    "simulation.process": "simulation.kernel.process",
    "simulation.queue_disciplines": "simulation.queues.disciplines",
    "simulation.queues.recursion": "simulation.queues.fifo_waits",
    "simulation.resources": "simulation.queues.resources",
    "simulation.simple_queues": "simulation.queues.fifo_waits",
    "simulation.simpy_models.names": "simulation.watching.names",
    "simulation.simpy_models.watch": "simulation.watching.watch",
    "simulation.slots": "simulation.queues.slots",
    "simulation.timer": "simulation.kernel.timer",
    "simulation.watching.beside_services": "simulation.watching.shared_resources",
    "simulation.workload": "workloads.workload",
    "testing.guarding": "testing.vacuity",
    "testing.plugin.own_names": "testing.plugin.name_conflicts",
    "testing.plugin.search_rounds.beginnings": "testing.plugin.search_rounds.initial_states",
    "testing.searching": "testing.race_search",
    "testing.searching.deaths": "testing.race_search.unhandled_exceptions",
    "testing.searching.story": "testing.race_search.failure_trace",
    "virtual_runtime.clocks.c_functions": "simulation.patching.c_functions",
    "virtual_runtime.clocks.dispatch": "simulation.patching.dispatch",
    "virtual_runtime.clocks.readings": "simulation.asyncio_loop.clocks.start_times",
    "virtual_runtime.originals": "simulation.patching.originals",
    "virtual_runtime.patches": "simulation.patching.patches",
    "virtual_runtime.stand_ins": "virtual_runtime.wrappers",
    "virtual_runtime.threads.older_locks": "virtual_runtime.threads.preexisting_locks",
    "virtual_runtime.threads.older_queues": "virtual_runtime.threads.simple_queue",
}
"""Maps each former module name to the present one.

Add an entry only if a documented import or a released pickle needs it. Never remove one, because
the changelog guarantees them all.
"""


class FormerModules:
    """A finder and loader for `sys.meta_path`; both names give the same module.

    It must precede Python's own finder, which takes the folder of a moved package for an empty
    package if an upgrade has left compiled files in it.
    """

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:  # noqa: ARG002  (Python's protocol)
        """Return the specification of a module that has moved; ``None`` for all others."""
        has_moved = name.startswith(_PACKAGE) and name.removeprefix(_PACKAGE) in MOVED
        return ModuleSpec(name, self) if has_moved else None  # type: ignore[arg-type]

    def create_module(self, spec: ModuleSpec) -> None:
        """Let Python create an empty module, which `exec_module` replaces."""

    def exec_module(self, module: ModuleType) -> None:
        """Put the present module in the place of the empty one."""
        present = MOVED[module.__name__.removeprefix(_PACKAGE)]
        _alias(module.__name__, import_module(_PACKAGE + present))


def _alias(former: str, present: ModuleType) -> None:
    """Register a module under its former name, and likewise all modules of a package.

    Otherwise Python would find their files in the package's folder, and run them a second time.
    """
    import pkgutil  # noqa: PLC0415  (it would slow down every start)

    sys.modules[former] = present
    for inner in pkgutil.iter_modules(getattr(present, "__path__", [])):
        _alias(f"{former}.{inner.name}", import_module(f"{present.__name__}.{inner.name}"))


def moved_names(module: str, **homes: str) -> Callable[[str], object]:
    """Return a ``__getattr__`` that finds a module's released names at their present paths."""

    def load(name: str) -> object:
        if name not in homes:
            raise AttributeError(f"module {module!r} has no attribute {name!r}")
        import pkgutil  # noqa: PLC0415  (it would slow down every start)

        return pkgutil.resolve_name(_PACKAGE + homes[name])

    return load


def modules_on_first_use(package: str) -> Callable[[str], ModuleType]:
    """Return a ``__getattr__`` for a package that imports its present and former modules."""

    def load(name: str) -> ModuleType:
        if module := module_of(package, name):
            return module
        raise AttributeError(f"module {package!r} has no attribute {name!r}")

    return load


def module_of(package: str, name: str) -> ModuleType | None:
    """Import a present or former module of a package; return ``None`` if there is no such one."""
    module = f"{package}.{name}"
    try:
        return import_module(module)
    except ModuleNotFoundError as error:
        if error.name != module:
            raise
    return None
