"""The answer, tables and picture of a SimPy model are in the model's own unit of time."""

import re

import pytest
import simpy

from foundation_lab import analytics, lab, telemetry
from foundation_lab.analytics.summaries.simpy_models import model_processes
from foundation_lab.analytics.summaries.waiting import finding
from foundation_lab.charts.page.graphic import graphic_of
from foundation_lab.reporting import charts
from foundation_lab.reporting.findings.evidence import Evidence
from foundation_lab.reporting.findings.opening import answer, reasons
from foundation_lab.reporting.views.resources import resources_of
from tests.analytics.summaries.reading import names_of, rows_of
from tests.reporting.pages import render
from tests.simulation.simpy_recording import stores


def recorded(visits, until=120, gets=0, **options):
    """Return a model with a resource for each name, visited at (arrival, hold)."""

    def visitor(desk, arrival, hold):
        yield env.timeout(arrival)
        with desk.request() as turn:
            yield turn
            yield env.timeout(hold)

    with lab.record(**options) as runs:
        env = simpy.Environment()
        for name, times in visits.items():
            desk = simpy.Resource(env)
            desk.name = name
            for arrival, hold in times:
                env.process(visitor(desk, arrival, hold))
        if gets:
            shelf = simpy.Store(env)
            for _ in range(gets):
                shelf.get()
        env.process(each for each in [env.timeout(1)])
        env.run(until=until)
    return runs[0]


def answer_of(recording):
    return answer(Evidence(recording))


CLINIC = {"porter": [(0, 500)], "nurse": [(0, 30), (0, 30)]}


def test_bottleneck_is_the_longest_queue_and_not_the_busiest_resource():
    recording = recorded(CLINIC)
    found = answer_of(recording)
    assert (found.card.headline, found.is_trouble) == (
        (
            "The bottleneck is `nurse` (capacity 1, 50 % busy): requests waited 15 time units on "
            "average (p95 28.5)."
        ),
        False,
    )
    assert "`nurse` is 14.3 % of the time observed" in found.card.details[0]
    lines = dict(reasons(Evidence(recording)))
    assert lines["Busiest"] == "`porter` (capacity 1, 100 % busy)."


@pytest.mark.parametrize(
    ("model", "text", "is_trouble"),
    [
        ({"visits": {"bed": [(0, 500)] * 12}}, "11 still waiting at the end", True),
        ({"visits": {"bed": [(0, 30)]}}, "No request had to wait", False),
        ({"visits": {"bed": [(0, 50), (49, 50)]}}, "There is no bottleneck", False),
        ({"visits": CLINIC, "gets": 20}, "bottleneck is unknown.*store `shelf`: ", False),
        ({"visits": {}}, "no resource, store or container; 1 of its processes ended", False),
        ({"visits": CLINIC, "warm_up": 200}, "ended at 120, within its warm-up of 200", True),
    ],
)
def test_answer_says_what_the_figures_support(model, text, is_trouble):
    found = answer_of(recorded(**model))
    assert re.search(text, " ".join([found.card.headline, *found.card.details]))
    assert found.is_trouble == is_trouble


def test_part_of_a_run_has_its_own_bottleneck():
    sentence = answer_of(recorded(CLINIC).between(10, 50)).card.headline
    assert "(capacity 1, 100 % busy): no new request arrived" in sentence


def test_lifetimes_leave_out_processes_of_the_warm_up():
    def rows(**options):
        return rows_of(recorded(CLINIC, **options), "model_processes")

    assert rows()[0] == ("visitor", 3, 2, 0, 0, 1, 45, 58.5)
    assert rows(warm_up=1)[0] == ("visitor", 0, 0, 0, 0, 1, None, None)
    assert "timings" not in names_of(recorded(CLINIC))


def test_picture_draws_level_and_queue_and_shades_the_warm_up():
    recording = recorded({"<b>": CLINIC["nurse"]}, warm_up=12)
    chart = resources_of(recording)
    # A window is one unit of time: the slot is in use until 60, and a request waits until 30.
    lines = {mark.name: mark.y[:120].tolist() for mark in chart.marks}
    assert lines == {"<b> busy": [1] * 60 + [0] * 60, "<b> queue": [1] * 30 + [0] * 90}
    assert [(lane.what, lane.spans) for lane in chart.lanes] == [("warm-up", ((0, 12),))]


@pytest.mark.parametrize("shown", [render, lambda each: each._repr_html_()], ids=["report", "cell"])
def test_page_opens_with_the_bottleneck_and_names_no_seconds(shown):
    recording = recorded(CLINIC)
    html = shown(recording)
    text = re.sub(r"(?s)<(style|script).*?</\1>|<.*?>", " ", html)
    assert "120 time units simulated" in text
    assert re.search("The bottleneck is +nurse", text)
    assert not re.search(r"second|\d\s(m?s|min)\b|No request ended", f"{text} {recording!r}")


def ward(wait_for_a_bed, **options):
    """Return a model in which three patients wait 3 in all at a desk, and then for a bed."""

    def patient():
        with desk.request() as turn:
            yield turn
            yield env.timeout(1)
        yield from wait_for_a_bed(env, bed)

    def porter():
        yield env.timeout(12)
        bed.succeed()

    with lab.record(**options) as runs:
        env = simpy.Environment()
        bed, desk = env.event(), simpy.Resource(env)
        for start in (patient, patient, patient, porter):
            env.process(start())
        env.run(until=20)
    return runs[0]


@pytest.mark.parametrize(
    "wait",
    [
        lambda env, bed: [bed],
        lambda env, bed: [bed | env.timeout(50)],
        lambda env, bed: [bed & bed],
    ],
    ids=["alone", "with_patience", "twice"],
)
def test_bottleneck_has_a_reservation_if_processes_wait_longer_for_plain_events(wait):
    run = ward(lambda env, bed: (each for each in wait(env, bed)))
    text = "; ".join(finding(run)[0])
    assert text.startswith("among SimPy's resources, the bottleneck is `desk`")
    assert "wait longer for plain events (`patient`: 10 time units on average)" in text
    assert model_processes(run)[0].mean_event_queue == (11 + 10 + 9) / 20


@pytest.mark.parametrize(
    "wait",
    [
        lambda env, bed: [env.timeout(5) | bed],  # work that a signal may cut short
        lambda env, bed: [env.timeout(11.5 - env.now), bed],
    ],
    ids=["working", "short"],
)
def test_bottleneck_has_no_reservation_for_short_waits(wait):
    text = "; ".join(finding(ward(lambda env, bed: (each for each in wait(env, bed))))[0])
    assert text.startswith("the bottleneck is `desk`")
    assert "plain events" not in text


def test_bottleneck_has_a_reservation_if_processes_still_wait_for_plain_events():
    line = []

    def wait_in_line(env, _bed):
        line.append(env.event())
        yield line[-1]

    text = "; ".join(finding(ward(wait_in_line))[0])
    assert "wait longer for plain events (`patient`: 18 time units on average)" in text


def test_process_that_has_stopped_for_ever_does_not_wait():
    def stop(env, _bed):
        yield env.event()

    assert "plain events" not in finding(ward(stop))[0]


def test_waits_for_plain_events_count_from_the_warm_up():
    run = ward(lambda env, bed: (each for each in [bed]), warm_up=10)
    assert model_processes(run)[0].mean_event_queue == 3 * 2 / 10


@pytest.mark.parametrize(
    ("build", "sentence", "role", "shown"),
    [
        (
            stores.overloaded,
            (
                "The bottleneck is `it` (a queue): taken items "
                "waited 24.5 time units on average (p95 46.5), 50 still waiting at the end."
            ),
            "queue",
            "100 items, 50 still waiting",
        ),
        (
            stores.numbered_beds,
            "No request had to wait; the busiest resource is `it` (a pool of 2, 74.5 % busy).",
            "pool",
            "74.5 % of 2 busy",
        ),
    ],
)
def test_store_is_described_in_its_role(build, sentence, role, shown):
    recording = stores.recorded(build, role=role)
    found = answer_of(recording)
    assert (found.card.headline, found.is_trouble) == (sentence, build is stores.overloaded)
    assert shown in graphic_of(resources_of(recording)).body
    assert "model_stores" in names_of(recording)


def test_plots_show_the_items_of_a_queue_as_those_that_wait():
    recording = stores.recorded(stores.overloaded, role="queue")
    bars = {each.name: each.x[0] for each in lab.plot(analytics.resource_usage(recording)).data}
    assert (bars["mean wait"], bars["mean queue length"]) == (24.5, 25)
    _, queue, _ = charts.utilisation(recording, window=50).data
    assert list(queue.y) == [12.5, 37.5]


def test_findings_open_with_a_bottleneck_that_the_verdict_leaves_out():
    def patient(env, nurse):
        with telemetry.span("visit"), nurse.request() as turn:
            yield turn
            yield env.timeout(30)

    with lab.record() as runs:
        env = simpy.Environment()
        nurse = simpy.Resource(env)
        for _ in range(3):
            env.process(patient(env, nurse))
        env.run(until=120)
    findings = render(runs[0]).partition(">Evidence<")[2]
    assert findings.index("The bottleneck is") < findings.index(">Evidence<")
    assert findings.count("The bottleneck is") == 1
