"""Answers to natural guesses: a name or a keyword that does not exist is refused with what does."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from difflib import SequenceMatcher
from functools import wraps
from importlib import import_module
from inspect import Parameter, signature
from types import ModuleType
from typing import Any, Final, NoReturn, TypeVar, cast

import msgspec

from foundation_lab._interface.positional import CALL_ERRORS, explain_positional, explain_surplus
from foundation_lab.errors import nearest

Function = TypeVar("Function", bound=Callable[..., Any])
"""A decorated function keeps its type. With a `ParamSpec`, mypy loses the defaults of its types."""

Expressions = Callable[[], Mapping[str, str]]

_OBJECTIVES: Final = "objectives(at_most={{'web.p99': '2s'}})"
_DECLARING: Final = f"sim.add_{_OBJECTIVES} in the model, or run.with_{_OBJECTIVES}"
_REPLAYING: Final = "call lab.replay(run, overrides={{{!r}: value}})"
_OVER_TIME: Final = "lab.percentiles(run, window={!r})"

_REPORTING: Final = "lab.report({subject}, 'report.html')"

_CALLS: Final = {
    f"{_DECLARING}; the run's cell and report then show the verdicts and the error budget": (
        "slo slos SLO objective Objective thresholds service_level add_objectives"
    ),
    "lab.plot({subject})": "plot chart draw figure show",
    _REPORTING: "report write_report to_html to_pdf to_excel to_markdown",
    "run.summary()": "summary summarise summarize stats statistics",
    "lab.compare(run, other_run)": "compare what_changed diff difference changes",
    "lab.load(folder) for a saved run or sweep, or lab.read(path) for logs and traces": (
        "load open load_run load_sweep load_results read_sweep"
    ),
    "run.parameters": "parameters params arguments args kwargs overrides settings config inputs",
    "run.parameters, or run.facts for the seed, end time and model": (
        "seed until function metadata meta info"
    ),
    "bool(verdicts), with the result of lab.gate": "passed",
    "run.save(folder)": "save",
    "Queue, with a Consumer that processes its messages": "MessageQueue JobQueue TaskQueue",
    "lab.run(model, until='5m')": "simulate start",
    "lab.replay(run, overrides={{'name': value}})": "replay rerun what_if",
    "run.requests, run.calls, run.events or run.frame('request.finished')": (
        "df data dataframe table to_frame to_polars"
    ),
    "lab.percentiles(run, window=60, every=10)": "rolling smooth moving_average",
    "lab.percentiles(run, window=30)": "tumbling resample over_time",
    "lab.histogram(run)": "histogram hist",
    "lab.percentiles(run) for throughput, error rate and latency": (
        "throughput rate error_rate failure_rate success_rate availability red_metrics"
    ),
    "analytics.resource_usage(run) for utilisation, queue lengths, waits and the bottleneck (add "
    "window=10 for a time series)": (
        "utilisation utilization usage busy occupancy saturation resources bottleneck bottlenecks "
        "queue_length queue_lengths queue_size queue_depth backlog waits wait_time wait_times "
        "waiting_time waiting_times"
    ),
    "lab.percentiles(run)": "percentiles latency latencies quantile quantiles p50 p95 p99 median",
    "lab.percentiles(run).frame for each stream's latency, error rate and throughput, or "
    "run.series or charts.metric for a Prometheus-style metric": "metrics",
    "lab.anomalies(run)": "anomalies outliers",
    "lab.trends(run)": "trends trend change_points",
    "lab.correlations(run)": "correlations",
    "analytics.causes(run, request), with a request's correlation_id or a session_id": (
        "why explain why_failed"
    ),
    "run.errors for failure counts by origin, or run.requests.remove(outcome='ok')": (
        "failures failed failed_requests"
    ),
    "run.periods for each stream's metrics before, during and after each fault": (
        "phases phase during before_after by_period streams"
    ),
    "lab.breakdown(run) for the time in each stage, analytics.critical_path(run) for the slowest "
    "request, or analytics.self_times(run) for each call's self time (the last two require "
    "synchronous calls)": ("breakdown time_spent profile slowest"),
    'run.work("journeys"), which has the end-to-end duration of each request or SimPy entity': (
        "end_to_end time_in_system sojourn lead_time"
    ),
    "lab.impact(run), which reruns the model without each fault": "recovery harm damage",
    "analytics.agent_activity(run), which has a row for each agent": "agents",
    "run.work('messages') for queue messages, or analytics.messages(run) for agent messages": (
        "messages"
    ),
    "lab.investigate(run)": "root_cause blame diagnose",
    "lab.plot(run, request=session_id), with an id from run.sessions": (
        "sequence diagram show_session"
    ),
    "charts.waterfall(run, request) (from foundation_lab.reporting import charts)": (
        "waterfall trace gantt"
    ),
    "run.sessions, or run.frame('mabeam.coordination.vote') for each agent's choice": (
        "votes ballots"
    ),
    "lab.plot({{'before': run, 'after': other_run}}); analyses accept the same kind of dict": (
        "compare_runs side_by_side concat"
    ),
}
"""For each call that works, the names that users guess for it."""

_ANSWERS: Final = {name: call for call, names in _CALLS.items() for name in names.split()}

_OF_ALL_CALLS: Final = (
    "anomaly_scores", "cdf", "ewma", "heat_map", "histogram", "littles_law", "moving_average",
    "percentiles", "red_metrics", "steady_state",
)  # fmt: skip
"""The analyses that warn of a recording's nested calls. A hint names the rows to give them."""

_SYNONYMS: Final = (
    "until duration horizon",
    "concurrency capacity slots workers servers size maxsize",
    "max_attempts attempts retries max_retries",
    "rate probability lam per_second",
    "share fraction proportion ratio",
    "column col metric field",
    "by group group_by groupby",
    "q quantile quantiles percentile percentiles p",
    "window every interval freq width",
    "start since from_ begin",
    "end until to stop",
    "client workload",
    "users vus",
    "call target handler fn func function",
    "request correlation_id sequence request_id trace_id session session_id id",
)
"""Keywords that users write for each other. A function suggests the one that it has."""

_SYNONYMS_OF_VERBS: Final = (
    "until duration horizon end sim_time",
    "seeds max_runs trajectories runs replications repetitions repeats",
    "overrides params parameters kwargs",
    "model function func fn",
    "workers n_jobs processes",
)
"""They replace `_SYNONYMS` for the functions of `_PARAMETERS`, whose workers are not a model's."""

_OPTIONS_OF_RUN: Final = ("overrides", "seed", "until", "variant")

_PARAMETERS: Final = {
    **dict.fromkeys(
        ("run", "aggregate", "find", "sensitivity", "gate", "replay", "build"),
        "pass overrides={{{!r}: value}}",
    ),
    "sweep": "pass its values, as in lab.sweep(model, {{{!r}: [1, 2]}})",
    "feed_events": _REPLAYING,
    "reproduce": _REPLAYING,
}
"""The functions to which users give parameters of their model as keywords, and what works."""

_OTHER_FUNCTIONS: Final = {
    **{
        (function, "window"): f"for metrics over time, use {_OVER_TIME}"
        for function in ("percentiles", "trends", "anomalies", "correlations")
    },
    **{
        ("anomalies", keyword): (
            "the false alarm rate is fixed; to find smaller anomalies, use "
            "lab.anomalies(run, seeds=6)"
        )
        for keyword in ("sensitivity", "threshold")
    },
    (
        "histogram",
        "window",
    ): "for one histogram per window, use analytics.heat_map(run.work(), window={!r})",
    **{
        (function, keyword): (
            "to attach a model function to a saved run, use lab.load(folder, model=your_function)"
        )
        for function in ("read", "write_report", "aggregate", "Recording.load")
        for keyword in ("model", "function")
    },
    **{
        (function, keyword): f"to declare objectives, call {_DECLARING}"
        for function in ("run", "report", "record", "gate", "sweep", "Simulation")
        for keyword in ("objectives", "slo", "slos", "thresholds", "at_most", "at_least")
    },
    **{
        ("Workload", keyword): "to set the request rate, pass arrivals=poisson({!r})"
        for keyword in ("rate", "rps", "qps")
    },
    **{
        ("Workload", keyword): (
            "for a fixed number of users, use ClosedLoop(sim, name, users={!r}, call=call)"
        )
        for keyword in ("users", "vus")
    },
    **{
        ("Queue", keyword): "to process its messages, add Consumer(sim, name, queue, handler)"
        for keyword in ("consumer", "consumers", "handler", "workers", "concurrency")
    },
    **{
        (function, "metric"): (
            "for a run, omit it and filter the result's .frame; for a dataframe, pass column={!r}; "
            "for queue lengths and utilisation, use analytics.resource_usage(run, window=10)"
        )
        for function in ("trends", "anomalies", "correlations")
    },
    ("plot", "kind"): (
        "the result determines the chart, so plot one such as lab.histogram(run) or "
        "lab.percentiles(run)"
    ),
    **{
        ("plot", keyword): "to plot a single stream, use run.plot({!r})"
        for keyword in ("client", "stream")
    },
    ("plot", "window"): f"use {_OVER_TIME}.plot()",
    ("plot", "outcome"): (
        "to plot a single outcome, use lab.plot(run.work().filter(outcome={!r}))"
    ),
    **dict.fromkeys(
        (("plot", "start"), ("plot", "end")),
        "to plot a period, use run.between(start, end).plot()",
    ),
    ("compare", "stream"): "use lab.compare(run, other_run).frame.filter(stream={!r})",
    ("trend", "by"): "to test each group, use lab.trends(run, by={!r})",
}
"""The keywords that users give to one function, and the function that does what they mean."""


_OTHER_SELECTIONS: Final = {
    **dict.fromkeys(("stream", "queue", "protocol"), "pass run.work({!r}) as the first argument"),
    "service": (
        "pass run.calls.filter(service={!r}) as the first argument, or by='service' to group by "
        "service"
    ),
    **dict.fromkeys(
        ("period", "phase", "fault", "during"),
        "pass start and end instead (see run.periods for the times)",
    ),
}
"""What works instead of further keywords, in an analysis that selects its rows by `client`."""

_SIMILAR: Final = 0.8
"""A name is taken for a misspelling of another from this similarity on. ``swep`` and ``sweep`` have
0.89. ``sequence`` and ``assert_sequence``, which do different things, have 0.70."""


def unknown_attribute(
    owner: str,
    name: str,
    own: list[str],
    *,
    packages: str = "",
    subject: str = "result",
    expressions: Expressions = dict,
) -> AttributeError:
    """Return the error for a name that a module or a result lacks.

    Args:
        owner: What lacks the name, such as ``a recording``.
        name: The name.
        own: The names that it has.
        packages: Sub-packages, separated by spaces, whose names are suggested, too.
        subject: What the suggested call names as its argument.
        expressions: Returns further suggestions, such as ``run.retries``, by their names.

    >>> print(unknown_attribute("a recording", "chart", ["calls"], subject="run"))
    a recording has no attribute 'chart'; use lab.plot(run)
    """
    return AttributeError(_Redirection(owner, name, own, packages, subject, expressions))


def refuse_calls_of_modules(
    namespace: Mapping[str, object], packages: str = "", expressions: Expressions = dict
) -> None:
    """Make the inner modules of a public one, such as ``analytics.queues``, say what to call."""
    owner, public = namespace["__name__"], cast("list[str]", namespace["__all__"])

    def refuse(module: ModuleType, *_arguments: object, **_keywords: object) -> NoReturn:
        name = module.__name__.rpartition(".")[2]
        hint = _Redirection(f"module {owner!r}", name, public, packages, "run", expressions).hint()
        raise TypeError(f"{module.__name__} is an internal module, not a function{hint}")

    internal = type("InternalModule", (ModuleType,), {"__call__": refuse})
    for value in namespace.values():
        if type(value) is ModuleType and value.__name__.startswith("foundation_lab."):
            value.__class__ = internal


class _Redirection(msgspec.Struct):
    """A message that is only worded when it is shown, so that `hasattr` stays cheap."""

    owner: str
    name: str
    own: list[str]
    packages: str
    subject: str
    expressions: Expressions

    def __str__(self) -> str:
        return f"{self.owner} has no attribute {self.name!r}{self.hint()}"

    def hint(self) -> str:
        """Return what works instead, after a semicolon; nothing if that is not known."""
        if self.name in _ANSWERS:
            return self._answer(self.name)
        if self.owner.startswith("module") and self.name in import_module("foundation_lab").__all__:
            return f"; use: from foundation_lab import {self.name}"
        paths = {
            name: f"{package.rpartition('.')[2]}.{name}"
            for package in self.packages.split()
            for name in import_module(f"foundation_lab.{package}").__all__
        }
        paths |= self.expressions()
        paths |= {name: name for name in self.own if not name.startswith("_")}
        near = [self.name] if self.name in paths else _misspelt(self.name, paths)
        if near and near[0] in _ANSWERS and paths[near[0]].startswith("analytics."):
            return self._answer(near[0])  # an older analysis, which has a successor in `lab`
        meant = dict.fromkeys(
            paths[name] + "(run.work())" * (name in _OF_ALL_CALLS) for name in near
        )
        drawing = sorted({path.partition(".")[0] for path in meant} & {"charts", "views"})
        imports = f" Import it with: from foundation_lab.reporting import {', '.join(drawing)}"
        return f"; did you mean {' or '.join(meant)}?{imports * bool(drawing)}" if near else ""

    def _answer(self, name: str) -> str:
        if _ANSWERS[name] == _REPORTING and "report" not in self.own:
            return "; use lab.report(run, 'report.html', sections=[result])"
        return f"; use {_ANSWERS[name].format(subject=self.subject)}"

    def __repr__(self) -> str:
        return repr(str(self))


def _misspelt(name: str, known: Iterable[str]) -> list[str]:
    """Return the known names of which a name may be a misspelling."""
    return [
        near
        for near in nearest(name, known)
        if SequenceMatcher(None, name.lower(), near.lower()).ratio() >= _SIMILAR
    ]


def explains_keywords(
    function: Function, receiver: Callable[..., object] | None = None
) -> Function:
    """Decorate a function so that it explains an unknown keyword or a missing `sim` argument."""

    @wraps(function)
    def explaining(*arguments: Any, **keywords: Any) -> Any:
        try:
            return function(*arguments, **keywords)
        except CALL_ERRORS as error:
            explain_call(error, function, arguments, keywords, receiver)
            raise

    return cast("Function", explaining)


def explains_options(receiver: Callable[..., object]) -> Callable[[Function], Function]:
    """Return `explains_keywords` for a function that passes its further keywords to `receiver`."""
    return lambda function: explains_keywords(function, receiver)


class ExplainsKeywords(msgspec.StructMeta):
    """The metaclass of structures that refuse an unknown keyword with the right one."""

    def __call__(cls, *arguments: Any, **keywords: Any) -> Any:  # noqa: N805  (a metaclass)
        """Create the structure."""
        try:
            return super().__call__(*arguments, **keywords)
        except TypeError:
            refuse_unknown(cls.__name__, cls.__struct_fields__, keywords)
            positional = getattr(cls, "__match_args__", ())
            named = [each for each in cls.__struct_fields__ if each not in positional]
            explain_surplus(cls.__name__, arguments, positional, named)
            raise


def explain_call(
    error: Exception,
    function: Callable[..., object],
    arguments: tuple[object, ...],
    keywords: dict[str, Any],
    receiver: Callable[..., object] | None = None,
) -> None:
    """Raise a clearer `TypeError` if a call failed because it does not match the signature."""
    if isinstance(error, TypeError):
        refuse_unknown_keywords(function, keywords, receiver)
    explain_positional(function, arguments, keywords)


def refuse_unknown_keywords(
    function: Callable[..., object],
    keywords: dict[str, Any],
    receiver: Callable[..., object] | None = None,
) -> None:
    """Raise a `TypeError` for the first keyword that a function and its receiver lack, if any."""
    parameters = list(signature(function).parameters.values())
    if receiver is not None:
        parameters += signature(receiver).parameters.values()
    elif any(each.kind is Parameter.VAR_KEYWORD for each in parameters):
        return
    by_name = (Parameter.POSITIONAL_OR_KEYWORD, Parameter.KEYWORD_ONLY)
    hidden = {"self", *getattr(function, "older_names", ())}
    known = [each.name for each in parameters if each.kind in by_name and each.name not in hidden]
    refuse_unknown(function.__qualname__.removesuffix(".__init__"), known, keywords)


def refuse_unknown(function: str, known: Iterable[str], keywords: dict[str, Any]) -> None:
    """Raise a `TypeError` with a suggestion for the first keyword that is not `known`, if any."""
    known = list(known)
    if name := next((each for each in keywords if each not in known), None):
        groups = _SYNONYMS_OF_VERBS if function in _PARAMETERS else _SYNONYMS
        synonyms = [each for group in groups if name in group.split() for each in group.split()]
        near = [each for each in synonyms if each in known][:1] or nearest(name, known)
        remedy = f"valid arguments: {', '.join(known) or 'none'}"
        if near:
            remedy = f"did you mean {' or '.join(near)}?"
        if function in _PARAMETERS:  # the keyword may be the model's, however near it is to ours
            change = f"change a model parameter, {_PARAMETERS[function].format(name)}"
            remedy = f"{remedy} To {change}" if near else f"to {change}"
        if function in {"feed_events", "reproduce"} and name in _OPTIONS_OF_RUN:
            remedy = f"to replay a run with a change, call lab.replay(run, {name}=value)"
        if name in _OTHER_SELECTIONS and {"frame", "client"} <= set(known):
            remedy = _OTHER_SELECTIONS[name].format(keywords[name])
        if name in {"start", "end"} and "recording" in known and function not in _PARAMETERS:
            remedy = "to select a period, pass run.between(start, end)"
        if (function, name) in _OTHER_FUNCTIONS:
            remedy = _OTHER_FUNCTIONS[function, name].format(keywords[name])
        message = f"{function}() got an unexpected keyword argument {name!r}; {remedy}"
        raise TypeError(message) from None
