"""The `Model` class, a scenario learned from traces together with its goodness of fit."""

from __future__ import annotations

import gc
import math
import warnings
from contextlib import ExitStack, contextmanager
from functools import cached_property
from os import PathLike
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING, Any, Final, Literal

import polars as pl

from foundation_lab.documents.blocks import Block, Paragraph, Section
from foundation_lab.documents.html import for_notebook
from foundation_lab.documents.text import render
from foundation_lab.errors import InvalidFile, InvalidRecording
from foundation_lab.formats import read
from foundation_lab.investigation.survey import SeriesSurvey
from foundation_lab.learning.assessment import (
    DRAWING,
    MORE_LOAD,
    REPEATING,
    Misfit,
    assess_services,
    find_misfit,
    measure_fit,
)
from foundation_lab.learning.cautions import (
    check_sample,
    collect_cautions,
    find_likely_users,
    list_fixed_waits,
    summarise_observations,
)
from foundation_lab.learning.display import fit_table, services_table, whole_percent
from foundation_lab.learning.edits import Edited, has_record, merge_edits, write_record
from foundation_lab.learning.limits.providers import Provider, find_providers
from foundation_lab.learning.limits.search import Quality
from foundation_lab.learning.load.arrivals import close_gaps, drop_streams, spread_within_ticks
from foundation_lab.learning.load.batches import refuse_batches
from foundation_lab.learning.periods import choose_sample
from foundation_lab.learning.readable.correlation import CALIBRATED, apply_correlations, calibrate
from foundation_lab.learning.scenario_text import HEADER, INDENT, scenario_text
from foundation_lab.learning.system import USERS, System
from foundation_lab.output.ownership import OutputKind, is_saved
from foundation_lab.output.reservation import expanded, reserved
from foundation_lab.prose import Verbatim
from foundation_lab.recording.calls.table import imported_calls
from foundation_lab.recording.inputs.opening import opened
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.traces.requests import MAX_SPANS, requests_in, table_of, valid_name
from foundation_lab.scenario.load import load_scenario
from foundation_lab.scenario.recorded import COLUMNS
from foundation_lab.scenario.sections.base.coarse_times import resolution_text
from foundation_lab.scenario.yaml.document import read_yaml
from foundation_lab.scenario.yaml.yaml_text import MAX_DEPTH
from foundation_lab.units.formatting import count_text, duration_text
from foundation_lab.units.quantities import many

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.learning.limits.ceilings import Numbers
    from foundation_lab.learning.readable.steps import Own
    from foundation_lab.scenario.model import Scenario

Form = Literal["exact", "readable"]

MAX_REQUESTS: Final = 150_000
"""The requests, of all services together, from which steps and limits are learned by default."""

_FEWEST_SAMPLED: Final = 1000
"""A smaller sample would have periods with a few requests each."""

_LEAST_REQUESTS: Final = 100_000
"""The number of requests with which the readable form is judged; 1,000 lie above their p99."""

_CALIBRATION_SEED: Final = 100
"""Calibration uses other seeds than `Model.fit`, which would otherwise look too good."""

_FEW_TRACES: Final = 200
"""Fewer traces have at most one case above their p99."""

_ALL_KINDS: Final = 20_000
"""The limit on the sequences of calls of an endpoint that is tried first; few reach it."""

_FEWER_KINDS: Final = (2000, 100, 20, 5, 1)
"""The limits that are tried in turn while the file is too large."""

_NOTICEABLE_KINDS: Final = 100
"""With so few sequences of calls, rare ones are lost, and the model says so."""

_MAX_WORDS: Final = 70_000
"""Keeps the readable form within the limits of scenario files."""

_MAX_LEVELS: Final = MAX_DEPTH - 10
"""The same for indented levels. It leaves room for the levels that stand on one line."""

_SLOWER: Final = 2
"""The factor on a service's own times in its variant ``slow_NAME``."""

_FORMAT: Final = 1
"""The number in the section `learned`. Files without that section have no holds or replicas."""

_NARROW: Final = (
    "Runs with different seeds vary less than real days do, so confidence intervals are too narrow."
)

_ENTERED: Final = "entered by you, and kept from the earlier file"

_ASSUMED: Final = {
    "served": "assumed; write dropped if the service cancels abandoned requests",
    "dropped": "assumed for gRPC; write served if the service completes abandoned requests",
}

_BASIS_COMMENTS: Final = {
    "observed": "observed: at times all workers were busy",
    "estimated": "estimated: the traces leave some doubt",
    "unknown": "at least {least}: the traces show no queue",
}


class Model:
    """A scenario learned from traces by `foundation_lab.lab.learn`.

    Pass the model to `lab.run` or `lab.sweep` to forecast a change, or `save` it as a scenario
    file. The model checks its own fit. If a run misses the recorded p50, p95 or error rate of an
    entry point or consumer, the first remark and every forecast report this, and forecast ranges
    are widened. The tolerance is 10% for latency and 2 percentage points for the error rate, or 25%
    and 5 points for a readable model or sampled traces.

    The exact form stores each recorded request without its wait for a worker, and keeps the
    requests of a trace together, so a slow trace stays slow in every service. To add a retry or a
    timeout to a call, edit the `calls` key of the calling endpoint.

    Attributes:
        name: Name of the scenario.
        form: ``exact`` or ``readable``.
        services: One row per service. `workers` is the total across its `replicas`, and `basis` is
            ``observed``, ``estimated`` (uncertain) or ``unknown``. If it is unknown, `workers` is
            null and only the lower bound `at_least` is available. `utilisation` assumes `at_least`
            workers, and covers the busiest tenth of the time. `work_share` is the service's
            fraction of all self time. `decides` marks the services that determine a forecast, which
            are those with the most work, with at least a fifth of the work, or that would exceed
            80% utilisation under 50% more load.

    Examples:
        >>> from foundation_lab import Backend, Simulation, Workload, lab, poisson
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=0.3, concurrency=4)
        >>> web = Workload(sim, "web", poisson(10), db.request)
        >>> sim.run(until=20)
        >>> model = lab.learn(sim.recording)  # or a file of traces
        >>> model.services.select("service", "workers", "basis").rows()
        [('db', 4, 'observed')]
        >>> slower = lab.run(model, variant="slow_db")  # model.save("db.yaml") writes the file
        >>> slower.frame("server.finished")["work"].round(3).max()
        0.6

    Notes:
        **What is inferred**

        - Services and endpoints come from the outermost span of each visit to a service. Paths that
          differ only in ids are merged, and a comment in the scenario file records any name that
          had to change. If a service has more than 50 operations, rare words in their names are
          also treated as ids, and operations that are still rare share one endpoint.
        - Replicas come from distinct pods (`k8s.pod.name`), hosts or, failing those, values of
          `service.instance.id`. Processes on one host that each serve one request at a time are the
          workers of one replica.
        - If spans start after the queue, the worker count is the span concurrency that is never
          exceeded even as requests arrive. If spans include the wait, it is the count that explains
          their order and durations. `queue_limit` is learned if rejections occur only at the
          maximum queue length. With a single caller, the caller's pool looks the same as the
          callee's workers.
        - Services that show no queueing, and agents and their tools, get ``workers: null``
          (unlimited).
        - Language models with the same `server.address`, or else the same provider name, share a
          pool of slots such as ``openai_slots``, unless per-model `workers` explain the waits
          better. The time before a call's last HTTP attempt takes no slot. Rejections are replayed
          as recorded, and counted in a caveat. Setting a language model's `workers` gives it its
          own slots outside the pool.
        - With `users`, a single closed loop sends all external requests in the recorded mix, with
          an exponential think time whose mean follows from Little's law. Without it, a caveat
          reports if arrivals avoided busy periods, as those of a closed loop do.
        - With a `sample_rate` below 1, workers are estimated from the waits before spans, which
          also reveal load bursts, or else from how latency grows with load. If you omit
          `sample_rate` for sampled traces, the model has too little load.
        - `hold` models connection pools and locks, such as that on a hot row, found by the same
          concurrency count over calls and transactions. A span such as ``connect`` reveals a pool
          even if it is never full.
        - `serial` or `cores` is set if requests slow down as concurrency rises. Self times are then
          those of a request running alone.
        - ``abandoned: served`` is set for imported traces, unless they use gRPC or show that work
          is cancelled.
        - Two calls are parallel if they overlap in more than 5% of requests.
        - Self time is the time between calls, and `delay` is the client span's duration minus the
          server span's. If server spans exclude queueing and there are no client spans, queueing
          counts as the caller's self time.
        - Retries are inferred from calls repeated after a failure, and timeouts from at least three
          attempts abandoned after nearly the same duration. A simulated client with either becomes
          a service in the model.
        - Errors are the failures that no failed call explains. `ignore_errors` is set if the
          request succeeds anyway.
        - `background` covers messages, calls that outlast their caller, and calls whose callee
          keeps working after it responds. A consumer whose spans have no parent gets a separate
          workload. One whose batches vary in size is refused.

        **In the readable form**

        - Statements with the same name get separate endpoints if their timing depends on where they
          are sent from.
        - `correlation` is the degree to which a slow request is slow throughout.
        - `stratify` is the number of recorded requests. Random draws are stratified over that many,
          so a run has the recorded mix of slow and rare cases in a different order.
        - `quantiles` are the recorded ones, scaled by up to 2.5% to preserve the mean.

        **Imperfect traces**

        - A client span without children takes its endpoint from other spans with the same name. If
          none reaches an endpoint, the peer that it names becomes a service (see
          `foundation_lab.recording.traces.services`).
        - Work that a process does only before its first request, such as a migration, is excluded.
        - Start times truncated to milliseconds, as in Node.js, have their order restored.
        - If a parent span is missing, the caller is inferred from span timing within the trace.
        - Constant clock offsets between hosts are removed. Unnamed hosts count as one.
        - With a timestamp resolution of a second or more, as in access logs, or one that is longer
          than a typical request, arrivals and self time are learned but worker counts are not.
        - An idle period or a streaming request is excluded if it lasts longer than all other
          traffic.
        - A server span that only wraps another span of the same service, as with a sidecar, is
          merged with it.

        **Long recordings**

        - Above a million spans, only the busiest period without an incident is used.
        - Above `max_requests` requests, the steps, limits and latencies in `fit` come from a
          sample. It contains up to 20 periods of complete traces from across the recording, the
          peaks of the busiest services, and every endpoint. Arrivals, counts and utilisation still
          come from all requests. In the exact form, an unsampled request arrives at its recorded
          time and replays a nearby request with the same outcome. Sampling is skipped if traces are
          so long that a period would contain only a few in succession.
    """

    def __init__(
        self,
        recording: Recording | str | Path,
        form: Form,
        sample_rate: float | None,
        max_requests: int = MAX_REQUESTS,
        users: int | None = None,
    ) -> None:
        if form not in {"exact", "readable"}:
            raise ValueError(f"form={form!r} is invalid; use 'exact' or 'readable'")
        if sample_rate is not None and not 0 < sample_rate <= 1:
            message = f"sample_rate={sample_rate!r}; pass the share of traces kept: 0.1 for 1 in 10"
            raise ValueError(message)
        if not max_requests >= _FEWEST_SAMPLED:
            raise ValueError(f"max_requests={max_requests!r} must be at least {_FEWEST_SAMPLED}")
        if users is not None:
            users = many("users", users, 1)
        if not isinstance(recording, Recording):
            is_run = isinstance(recording, str | PathLike) and is_saved(expanded(recording))
            recording = opened(recording) if is_run else read(recording)
        if sample_rate is None:
            sample_rate = recording.facts.sample_rate or 1.0
        self.name = valid_name(recording.facts.name, set())
        self.form = form

        _refuse_unknown_outcomes(recording)
        recording, of_period = _choose_normal_period(recording)
        refuse_batches(recording)
        is_imported = bool(recording.facts.files)
        rows, self._originals, of_spans = table_of(recording)
        rows, providers = find_providers(recording, rows) if is_imported else (rows, [])
        rows, of_flaws, is_coarse = _remove_flaws(rows) if is_imported else (rows, [], False)
        self._notes = [*of_period, *of_spans, *of_flaws]

        with _pause_collections():
            quality = Quality(sample_rate, is_coarse, is_imported)
            self._learn(rows, quality, max_requests, providers, users)
        if form == "readable":
            self._calibrate(self._describe())

    @cached_property
    def fit(self) -> pl.DataFrame:
        """Recorded and simulated metrics for each endpoint, side by side.

        The columns are `endpoint`, `requests`, `p50`, `p95` and `p99` (for successful requests, in
        seconds) and `error_rate`. Each metric is followed by its simulated value, with the suffix
        ``_model``.
        """
        # The exact form repeats the same requests, so more seeds would add nothing.
        least_requests = 0 if self.form == "exact" else _LEAST_REQUESTS
        fit = measure_fit(self._sample, self._load_scenario(self._sample, None), least_requests)
        if self._sample is self._system:
            return fit
        return fit.update(self._system.traffic.counts(), on="endpoint")

    @property
    def text(self) -> str:
        """The contents of the scenario file."""
        return self._write_text(self._system, self._misfit)

    def scenario(self, **changes: Any) -> Scenario:
        """Return the scenario, with `load_scenario` options such as `variant` or `overrides`."""
        return self._load_scenario(self._system, self._misfit, **changes)

    def save(self, path: str | Path, *, force: bool = False) -> Path:
        """Write the scenario file and return its path.

        The exact form also writes the recorded requests to ``NAME.requests.parquet`` next to it.

        When `force` overwrites an earlier model, any values that you added, changed or deleted in
        that file are carried over, but your comments are not. A warning lists edits that no longer
        apply. To start from scratch, delete the file first.

        Raises:
            FileExistsError: If the file exists and `force` is false, or it is not a learned model.
            InvalidFile: If the earlier model was edited and is no longer valid YAML.
        """
        with ExitStack() as stack:
            output = stack.enter_context(reserved(path, SCENARIO, force=force))
            table = table_beside(output.path)
            data = self._data(self._system, table.name, self._misfit)
            edited = _merge_edits_from(output.path, data)
            comments = self._comments()
            as_learned = read_yaml(scenario_text(data, comments)).data
            text = scenario_text(edited.data, comments | dict.fromkeys(edited.kept, _ENTERED))

            file = stack.enter_context(output.written())
            file.write_text(text + write_record(as_learned, edited.kept), "utf-8", newline="\n")
            if self.form == "exact":
                with reserved(table, TABLE, force=force) as other, other.written() as aside:
                    self._system.add_all_arrivals(self._table).write_parquet(aside)
        _warn_of_misfits(output.path, edited)
        return output.path

    def edits_in(self, path: str | Path) -> list[str]:
        """Return the paths of the values that `save` would carry over from an earlier file."""
        file = expanded(path)
        edited = _merge_edits_from(file, self._data(self._system, table_beside(file).name, None))
        return [_join_path(each) for each in edited.kept]

    def __repr__(self) -> str:
        """Return the tables `fit` and `services` as text, with remarks."""
        return render(self._blocks())

    def _repr_html_(self) -> str:
        return for_notebook(self._blocks())

    def _blocks(self) -> list[Block]:
        remarks = self.remarks()
        alarm = [] if self._misfit is None else [remarks.pop(0)]
        return [
            *(Section("", [Paragraph([Verbatim(each)])]) for each in (*alarm, self._summary())),
            fit_table(self.fit),
            services_table(self.services, self._system),
            *(Section("", [Paragraph([Verbatim(each)])]) for each in remarks),
        ]

    def remarks(self) -> list[str]:
        """Return notes to read before relying on a forecast, as sentences."""
        names = ", ".join(self.services.filter("decides")["service"])
        remarks = [] if self._misfit is None else [self._misfit.text]
        remarks += [f"Forecasts depend most on these services: {names}.", *self._shared_resources()]
        if (users := self._system.users) is not None:
            remarks.append(
                f"The load is {count_text(users.number, 'user')} with a mean think time of "
                f"{duration_text(users.think_time)}; what_if.load multiplies their number."
            )
        # The others concern only the forecasts with a time limit or an entered value.
        remarks += [
            each["text"]
            for each in self._cautions
            if each["when"] != "abandoned" and "once" not in each
        ]

        traces = sum(len(roots) for roots in self._system.entries.values())
        if traces < _FEW_TRACES:
            remarks.append(
                f"The model rests on only {count_text(traces, 'trace')}: it lacks the rare cases "
                "that decide p99. If the traces are a sample, give the sample rate."
            )
        return [*remarks, *self._notes]

    # -- private -------------------------------------------------------------------------------

    @cached_property
    def _misfit(self) -> Misfit | None:
        repeats = self.form == "exact" and self._system.quality.sample_rate == 1
        return find_misfit(self.fit, self._sample, REPEATING if repeats else DRAWING)

    def _learn(
        self,
        rows: pl.DataFrame,
        quality: Quality,
        max_requests: int,
        providers: list[Provider],
        users: int | None,
    ) -> None:
        """Find the system. `_sample` is the same with only the load of the sampled periods."""
        sample = choose_sample(rows, max_requests)
        requests = requests_in(rows if sample is None else sample.rows)
        self._sample = self._system = System(
            requests,
            quality,
            by_site=self.form == "readable",
            is_part=sample is not None,
            providers=providers,
            users=users,
        )
        if sample is not None:
            self._system = self._sample.add_traffic(rows, sample.repeated)

        self.services = assess_services(self._system)
        deciding = self.services.filter("decides")["service"].to_list()
        likely_users = find_likely_users(self._system)
        self._cautions = collect_cautions(self._system, deciding, likely_users)
        self._observations = summarise_observations(self._system)
        if likely_users is not None:
            self._observations["likely_users"] = likely_users
        if sample is not None:
            self._cautions += check_sample(self._sample, self._system)
            self._notes.append(
                f"Steps, limits and the latencies in the first table come from {sample.periods} "
                "periods, which include peaks; arrivals, counts and utilisation come from all "
                "requests. For a larger sample, raise max_requests."
            )
        if self.form == "exact":
            self._table = self._sample.table()

    def _write_text(self, system: System, misfit: Misfit | None) -> str:
        table = table_beside(Path(self.name))
        return scenario_text(self._data(system, table.name, misfit), self._comments())

    def _load_scenario(self, system: System, misfit: Misfit | None, **changes: Any) -> Scenario:
        with TemporaryDirectory() as folder:
            path = Path(folder, f"{self.name}.yaml")
            path.write_text(self._write_text(system, misfit), "utf-8")
            if self.form == "exact":
                system.add_all_arrivals(self._table).write_parquet(table_beside(path))
            return load_scenario(path, **changes)

    def _shared_resources(self) -> list[str]:
        """Return a sentence on each pool, lock and core that requests waited for."""
        system = self._system
        sentences = []
        for name, pool in system.pools.items():
            if pool.is_lock:
                sentences.append(f"Requests to {pool.service} waited for a lock, {name}.")
            elif pool.size is not None:
                size = count_text(system.pool_size(name), "connection")
                sentences.append(f"Requests to {pool.service} waited for {name}, a pool of {size}.")
        for name, slots in system.shared_slots.items():
            if (number := slots.queueing.workers.number) is not None:
                sentences.append(
                    f"Calls to {', '.join(slots.models)} waited for {count_text(number, 'slot')} "
                    f"that they share; to change these, set services.{name}.size."
                )
        for name, (key, value) in system.contention.items():
            shared = f"they share {value:g} cores"
            if key == "serial":
                shared = (
                    f"{whole_percent(value)} of the work can be done by only one request at a time"
                )
            sentences.append(f"Requests to {name} slow each other down: {shared}.")
        return sentences

    def _describe(self) -> list[Own]:
        """Find the readable form, and return its steps with quantiles.

        If the file would be too large, it gets fewer kinds of requests.
        """
        for kinds in (_ALL_KINDS, *_FEWER_KINDS):
            self._sections, with_quantiles = self._sample.readable(kinds)
            if not _is_within_limits(self._write_text(self._system, None)):
                continue
            if kinds <= _NOTICEABLE_KINDS:
                self._notes.append(
                    f"To keep the file small, each endpoint has at most {kinds} sequences of calls."
                )
            return with_quantiles
        message = f"{self.name!r} has too many endpoints for the readable form; use the exact one"
        raise InvalidRecording(message)

    def _calibrate(self, steps: list[Own]) -> None:
        """Set the correlations with which a run comes closest to the busiest entry's latency."""
        entries = self._system.entries
        busiest = max(entries, key=lambda name: len(entries[name]))
        uncorrelated = self._sections

        def shortfall(values: list[float]) -> Numbers:
            self._sections = apply_correlations(uncorrelated, steps, values)
            scenario = self._load_scenario(self._sample, None, seed=_CALIBRATION_SEED)
            fit = measure_fit(self._sample, scenario, _LEAST_REQUESTS)
            ratios = [pl.col(name) / pl.col(f"{name}_model") for name in CALIBRATED]
            return fit.filter(endpoint=busiest).select(ratios).to_numpy().ravel()

        best = calibrate(steps, shortfall)
        self._sections = apply_correlations(uncorrelated, steps, best)

    def _summary(self) -> str:
        system = self._system
        requests, sampled = len(system.traffic.requests), len(self._sample.traffic.requests)
        of_sample = f"; steps and limits from {sampled:,} of them" if sampled < requests else ""
        return (
            f"{count_text(len(system.services), 'service')} with "
            f"{count_text(len(system.endpoints), 'endpoint')}, learned from "
            f"{count_text(requests, 'call')} "
            f"in {duration_text(system.horizon)}{of_sample}."
        )

    def _data(self, system: System, table: str, misfit: Misfit | None) -> dict[str, Any]:
        learned = {"format": _FORMAT, **self._observations, "cautions": self._cautions}
        if names := list_fixed_waits(system):
            learned["fixed_waits"] = names
        if misfit is not None:
            learned["misfit"] = misfit._asdict()
        if self.form == "exact":
            sections = system.exact(table)
        else:
            sections = self._sections | {"workloads": system.load(None)}
        return {
            "name": self.name,
            "description": self._summary(),
            "seed": 1,
            "horizon": system.horizon,
            **sections,
            "variants": self._variants(),
            "learned": learned,
        }

    def _variants(self) -> dict[str, list[str]]:
        """Return the first questions to ask: more load, and each deciding service slower."""
        variants = {"more_load": [f"what_if.load={MORE_LOAD}"]}
        for name in self.services.filter("decides")["service"]:
            variants[f"slow_{name}"] = [f"what_if.slower.{name}={_SLOWER}"]
        return variants

    def _comments(self) -> dict[tuple[str, ...], str]:
        """Return the comments of the scenario file by the paths of their keys."""
        comments: dict[tuple[str, ...], str] = {
            ("seed",): _NARROW,
            ("workloads", USERS, "think_time"): "from Little's law",
        }
        system = self._system
        for name, basis, least in self.services["service", "basis", "at_least"].iter_rows():
            server = system.server_path(name)
            of_replica = math.ceil(least / system.workers[name].replicas)
            comments[*server, "workers"] = _BASIS_COMMENTS[basis].format(least=of_replica)
            if name in system.on_demand:
                comments[*server, "workers"] = "no limit: the service starts on demand"
            if pool_name := system.find_shared_slots(name):
                comments["services", pool_name, "size"] = comments[*server, "workers"]
                comments[*server, "workers"] = "a number gives this model slots of its own"
            comments[*server, "stratify"] = "the recorded mix repeats after this many requests"
            for key in ("serial", "cores"):
                comments[*server, key] = "estimated: requests slowed each other down"
        for name, value in system.assumed.items():
            comments[*system.server_path(name), "abandoned"] = _ASSUMED[value]
        for name, pool in system.pools.items():
            text = "observed" if pool.size else "unknown: the traces never show the pool full"
            comments["services", name, "size"] = text
            comments[*system.server_path(pool.service), "pools", name] = text

        for target, original in (self._originals | system.sites).items():
            service, _, endpoint = target.partition(".")
            if not endpoint:
                comments["services", service] = original
            elif service in system.workers:
                comments[*system.server_path(service), "endpoints", endpoint] = original
        return comments


def table_beside(scenario: Path) -> Path:
    """Return the path of the recorded requests that belong to a scenario file."""
    return scenario.with_name(f"{scenario.stem}.requests.parquet")


@contextmanager
def _pause_collections() -> Iterator[None]:
    """Pause the garbage collector, which would traverse millions of new objects repeatedly."""
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_enabled:
            gc.enable()


def _refuse_unknown_outcomes(recording: Recording) -> None:
    """Raise `InvalidRecording` for a log without statuses, whose model would never fail.

    Forecasts cannot call their error rate unknown instead: verdicts on latency rely on it to notice
    that a timeout or a full queue has dropped most requests.
    """
    if notes := recording.facts.unknown_outcomes:
        raise InvalidRecording(
            f"A model needs to know which calls failed. {notes[0]}. To declare them, pass "
            "lab.read(path).with_failures(condition), with the condition pl.lit(False) if none "
            "did. For a command, save that with .save(folder), and pass the folder."
        )


def _choose_normal_period(recording: Recording) -> tuple[Recording, list[str]]:
    """Return a recording, or of a large one the busiest time without an incident, with a note."""
    calls = imported_calls(recording)
    if calls <= MAX_SPANS:
        return recording, []
    survey = SeriesSurvey(recording)
    start, end = survey.busiest_normal_time(MAX_SPANS)
    which = "the busiest time without an incident" if survey.periods else "the busiest time"
    used = recording.clock.period(start, end)
    return recording.between(start, end), [
        f"Of {calls:,} spans, only those of {which} were used: {used}."
    ]


def _remove_flaws(imported: pl.DataFrame) -> tuple[pl.DataFrame, list[str], bool]:
    """Return the requests to learn from, remarks, and whether their clock hides queues."""
    notes = []
    requests, streams = drop_streams(imported)
    if streams:
        notes.append(
            "These endpoints were left out, because their requests outlast the other traffic: "
            f"{', '.join(streams)}."
        )

    requests, tick = spread_within_ticks(requests)
    if tick is not None:
        resolution = resolution_text(tick)
        notes.append(
            f"Times are {resolution}, which is too coarse to show queues. Arrivals with the same "
            "time were spread out."
        )

    requests, gaps = close_gaps(requests)
    if gaps:
        length = duration_text(sum(gaps))
        number = count_text(len(gaps), "gap")
        notes.append(f"The model leaves out {number} without requests, {length} in all.")
    return requests, notes, tick is not None


def _merge_edits_from(file: Path, data: dict[str, Any]) -> Edited:
    """Return the data of a model with the edits in the file that it replaces, if there is one."""
    text = file.read_text("utf-8", errors="replace") if file.is_file() else ""
    if not has_record(text):
        return Edited(data, [], [])
    return merge_edits(data, read_yaml(file).data, text)


def _warn_of_misfits(file: Path, edited: Edited) -> None:
    if edited.lost:
        names = ", ".join(map(_join_path, edited.lost))
        message = f"{file}: the new model has no place for these edits; enter them again: {names}"
        warnings.warn(message, stacklevel=3)
    if edited.kept:
        try:
            load_scenario(file)
        except InvalidFile as error:
            message = f"your edits were kept, but do not fit the new model:\n{error}"
            warnings.warn(message, stacklevel=3)


def _join_path(path: tuple[str, ...]) -> str:
    return ".".join(map(str, path))


def _is_within_limits(text: str) -> bool:
    is_too_long = len(text.split()) > _MAX_WORDS
    is_too_deep = INDENT * _MAX_LEVELS in text
    return not is_too_long and not is_too_deep


# -- Files that may be replaced --------------------------------------------------------------------


def _no_scenario(file: Path) -> str | None:
    with file.open("rb") as opened:
        beginning = opened.read(len(HEADER))
    if beginning in {HEADER.encode(), b""}:
        return None
    return "is not a learned model, so it will not be replaced"


def _no_table(file: Path) -> str | None:
    try:
        is_own = tuple(pl.read_parquet_schema(file)) == COLUMNS
    except pl.exceptions.PolarsError:
        is_own = False
    return None if is_own else "holds no recorded requests, so it will not be replaced"


SCENARIO: Final = OutputKind("file", _no_scenario)
TABLE: Final = OutputKind("file", _no_table)
