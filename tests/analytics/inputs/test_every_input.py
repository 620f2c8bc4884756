"""Each analysis of each kind of input, plain and by service, is right or is clearly refused."""

import html
import inspect
import re
import warnings

import numpy as np
import polars as pl
import pytest

from foundation_lab import Recording, analytics, lab
from foundation_lab.reporting.plotting import plot
from tests.analytics.kinds import KINDS
from tests.plain_arguments import plain_arguments

FORMULAS = {
    "erlang_b", "erlang_c", "interactive_response_time", "machine_repairman", "mg1",
    "mmc", "processor_sharing",
}  # fmt: skip
NEED_NAMES = {"affected"}
TAKE_SWEEPS = {"time_series", "warm_up", "compare"}
ANALYSES = {
    name: function
    for name in sorted(set(analytics.__all__) - FORMULAS - NEED_NAMES)
    if inspect.isfunction(function := getattr(analytics, name))
} | {"compare": lab.compare, "investigate": lab.investigate}

OF_TWO = {"correlate", "compare"}
OF_VALUES = {"batch_means", "effective_sample_size", "run_length", "warm_up"}

OF_OTHER_ROWS = {
    "agent_activity", "causes", "confidence_interval", "correlate", "critical_path", "effects",
    "investigate", "journeys", "known_messages", "messages", "model_usage", "requests",
    "resource_usage", "self_times", "service_map", "compare", "time_series", "worker_pools",
}  # fmt: skip
OF_ALL_CALLS = ANALYSES.keys() - OF_VALUES - OF_OTHER_ROWS
"""Like `heat_map`, these take the main work of a recording."""

NEED_CALLS = {"critical_path", "littles_law", "compare"}
NAMES_OF_ALL_CALLS = r"duration|value|mean|min|max|p\d+|low|high|before|after|expected"
ELSEWHERE = {"metrics": "metric.sample"}
OF_SERIES = {"time_series"}
"""Without `by`, these take each series of a recording of metrics."""

OTHER_WORK = {
    "agents": "vote",
    "broker": "message",
    "language_model": "model call",
    "own_events": "shop.order.packed event",
    "own_protocol": "session",
    "simpy_model": "resource use",
}
"""The recordings whose main work is not requests, and what a piece of that work is called."""

WITHOUT_TREES = {
    "agents": "recording.sessions",
    "language_model": "analytics.model_usage",
    "own_events": "recording.work",
    "own_protocol": "recording.sessions",
    "simpy_model": "analytics.resource_usage",
}
"""The recordings that have work but no calls, and where an analysis of calls sends the user."""

CELLS = [
    pytest.param(kind, name, by, id=f"{kind}-{name}{'-by' if by else ''}")
    for kind in KINDS
    for name, function in ANALYSES.items()
    for by in (False, True)
    if not by or "by" in inspect.signature(function).parameters
    if not (by and name == "resource_usage")  # its groups are owners and priorities
]


def refusal(kind, name, by):
    """Return the remedy that the error must name; None if there must be a result."""
    if kind in ELSEWHERE and name in OF_SERIES and not by:
        return None
    of_pandas = {
        **dict.fromkeys(OF_VALUES, "single numeric column"),
        **dict.fromkeys(["causes", "effects", "journeys"], "Pass a recording, or rows of"),
        **dict.fromkeys(["known_messages", "messages", "model_usage"], "the recording itself"),
        "worker_pools": "the recording itself",
        "agent_activity": "Pass a recording with agents",
        "resource_usage": "the recording itself",
    }
    need_work = OF_VALUES | NEED_CALLS | {"time_series"}
    without_calls = dict.fromkeys(need_work, ELSEWHERE.get(kind))
    if name == "critical_path" and kind in WITHOUT_TREES:
        return WITHOUT_TREES[kind]
    own = {
        "pandas": of_pandas,
        **dict.fromkeys(ELSEWHERE, without_calls),
    }
    always = {"confidence_interval": "single numeric column"}
    if kind == "sweep":
        return None if name in TAKE_SWEEPS else r"results.recording\(0\)"
    return (always | own.get(kind, {})).get(name)


def warning(kind, name, by):
    """Return the remedy that a warning must name; None if there must be no warning."""
    if kind in ELSEWHERE and name in OF_ALL_CALLS:
        return ELSEWHERE[kind]
    lacks_requests = name == "requests" and kind not in {"agents", "own_protocol"}
    if lacks_requests or name in {"self_times", "service_map"}:
        return WITHOUT_TREES.get(kind)
    if (kind, name) == ("broker", "critical_path"):
        return "only publish messages"
    return None


def analyse(kind, name, by):
    given = KINDS[kind]()
    middle = len(given) // 2 if isinstance(given, Recording) else 0
    further = {"causes": [middle], "effects": [middle], "known_messages": ["a", middle]}
    arguments = [given] if name in OF_TWO else further.get(name, [])
    advice = f"give its arguments in `analyse` of {__file__}"
    required = plain_arguments(ANALYSES[name], after=1 + len(arguments), otherwise=advice)
    return ANALYSES[name](given, *arguments, **required, **({"by": "service"} if by else {}))


def words(page):
    return html.unescape(" ".join(re.sub(r"(?s)<style.*?</style>|<[^>]+>", " ", page).split()))


@pytest.mark.parametrize(("kind", "name", "by"), CELLS)
def test_analysis_is_shown_and_drawn_or_names_a_remedy(kind, name, by):
    try:
        assert_is_shown_or_refused(kind, name, by)
    except (Exception, pytest.fail.Exception) as error:
        error.add_note(
            "An analysis is expected to treat its input as `heat_map` does. If it is meant to "
            f"differ, add it to OF_TWO, OF_VALUES or OF_OTHER_ROWS in {__file__}, and "
            "what it says to `refusal` and `warning` there."
        )
        raise


def assert_is_shown_or_refused(kind, name, by):
    if remedy := refusal(kind, name, by):
        with pytest.raises((TypeError, ValueError), match=remedy):
            analyse(kind, name, by)
        return
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        result = analyse(kind, name, by)
    remedy = warning(kind, name, by)
    assert [remedy in str(each.message) for each in caught if remedy] == [True] * bool(remedy)
    assert remedy or [str(each.message) for each in caught] == []
    if name in OF_VALUES and kind != "sweep":
        assert np.isfinite(result).all()
        return
    shown = words(result._repr_html_())
    assert re.match(r"\w\S* [\w·]", shown.replace(",", "")), "it begins with a context or sentence"
    if kind == "simpy_model":
        assert not re.search(r"\d ([µm]?s|min|h|d)\b|per (second|minute)", shown)
    if name == "littles_law":
        return
    if kind in OTHER_WORK and name in OF_ALL_CALLS and not (kind == "broker" and by):
        assert f"{len(KINDS[kind]().work())} {OTHER_WORK[kind]}s" in shown
    if kind in OTHER_WORK and name == "investigate":
        assert f"recording is mainly about its {OTHER_WORK[kind]}s" in shown
    if not by or kind not in OTHER_WORK.keys() - {"agents"}:  # groups are drawn alike for all work
        assert_is_drawn(result, kind, name, by)


def assert_is_drawn(result, kind, name, by):
    chart = plot(result)
    assert " " in chart.title
    assert "_" not in chart.title.replace("majority_vote", "")  # a finding names its stream
    if not chart.marks:
        has_no_requests = name == "investigate" and "too few requests to judge: 0" in str(result)
        assert kind in ELSEWHERE or has_no_requests or not len(result)
        return
    texts = [
        text for panel in chart.panels for text in (panel.x.title, panel.y.title, panel.heading)
    ]
    if name in OF_ALL_CALLS and has_durations(result) and kind not in ELSEWHERE:
        unit = "model (units|time)" if kind == "simpy_model" else r"\([µm]?s\)"
        assert any(re.search(unit, text) for text in texts if not text.startswith("time"))
    if by and name != "compare":
        names = [*texts, *(mark.name for mark in chart.marks), *chart.panels[0].y.categories]
        assert all(any(each in text for text in names) for each in services(result))


def has_durations(result):
    """Return whether a result has the unit of the durations; a score or a share has none."""
    if not hasattr(result, "columns"):
        return True
    return any(re.fullmatch(NAMES_OF_ALL_CALLS, column) for column in result.columns)


def services(result):
    rows = result if isinstance(result, pl.DataFrame) else pl.from_pandas(result)
    return rows["service"].unique() if "service" in rows.columns else []


@pytest.mark.parametrize("kind", ["nested", "agents", "traces", "access_log"])
def test_a_frame_of_requests_gives_their_figures(kind):
    requests = KINDS[kind]().requests
    durations = requests["duration"].to_numpy()
    assert analytics.heat_map(requests)["count"].sum() == len(requests.filter(outcome="ok"))
    assert analytics.littles_law(requests).mean_time == pytest.approx(durations.mean())


def durations_from_events(kind):
    """Return the durations of the main work, without the code that finds work."""
    recording = KINDS[kind]()
    if kind == "simpy_model":
        changes = recording.frame("simpy.resource")
        asked, left = (changes.filter(change=each) for each in ("requested", "released"))
        uses = left.join(asked, on="request", suffix="_asked")
        return uses["time"] - uses["time_asked"]
    if kind == "own_protocol":
        ends = (f"mabeam.coordination.peer_{each}" for each in ("completed", "failed"))
        return pl.concat(recording.frame(each)["duration"] for each in ends)
    event, field = {
        "broker": ("queue.acknowledged", "age"),
        "language_model": ("model.call", "duration"),
        "own_events": ("shop.order.packed", "duration"),
    }[kind]
    return recording.frame(event)[field]


@pytest.mark.parametrize("kind", sorted(OTHER_WORK.keys() - {"agents"}))
def test_recording_gives_the_figures_of_its_main_work(kind):
    recording, durations = KINDS[kind](), durations_from_events(kind).to_numpy()
    cells = analytics.heat_map(recording, by="outcome")
    assert cells["count"].sum() == len(durations)
    assert cells["high"].max() == pytest.approx(durations.max())
    assert analytics.littles_law(recording).mean_time == pytest.approx(durations.mean())


@pytest.mark.parametrize(
    ("kind", "start", "end"),
    [("broker", 40, 53), ("language_model", 100, 130), ("own_events", 98, 130)],
)
def test_anomalies_find_the_trouble_of_the_main_work(kind, start, end):
    found = lab.anomalies(KINDS[kind]()).frame
    assert found["start", "end"].row(0) == pytest.approx((start, end), abs=4)
