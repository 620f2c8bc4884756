"""The sections with interactive views and charts."""

# ruff: noqa: PLC0415  (the views are slow to load, and most media have none)
from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.summaries.simpy_models import model_resources
from foundation_lab.documents.blocks import Figure, Section

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.charts.page.graphic import Graphic
    from foundation_lab.documents.blocks import Block
    from foundation_lab.reporting.run_report.request import ReportRequest

_RESOURCES_IN_CELL: Final = 5


def first_chart(request: ReportRequest) -> Iterator[Section]:
    """Yield a figure in place of the overview, if the run has no work."""
    if request.overview is None and (first := next(_of_components(request), None)):
        yield first


def components(request: ReportRequest) -> Iterator[Section]:
    """Yield the charts of resources, components and imported metrics, apart from `first_chart`."""
    sections = _of_components(request)
    if request.overview is None:
        next(sections, None)
    return sections


def busiest_resources(request: ReportRequest) -> Iterator[Block]:
    """Yield a picture of the first few resources of a SimPy model, unless the timeline has them."""
    if any(not (each.has_slots and request.has_timeline) for each in model_resources(request.run)):
        from foundation_lab.reporting.views.resources import resources_of

        yield Figure(lambda: resources_of(request.run, _RESOURCES_IN_CELL))


def incident_timeline(request: ReportRequest) -> Iterator[Section]:
    """Yield the incidents of an import."""
    from foundation_lab.reporting.views.incidents import timeline

    if request.evidence.is_searched:
        view = Figure(lambda: timeline(request.evidence))
        yield Section("Incident timeline", [view], anchor="timeline")


def services(request: ReportRequest) -> Iterator[Section]:
    """Yield the playback of the calls between services, which starts at the worst incident."""
    from foundation_lab.reporting.views.services import playback_of

    evidence = request.evidence
    if evidence.requests.is_empty():
        return
    period = next(iter(evidence.incidents), None)
    suspect = evidence.search.found.service if evidence.is_searched else None
    calls, weight = evidence.sample.calls, evidence.weight
    view = playback_of(request.run, calls, weight=weight, period=period, suspect=suspect)
    yield _of_view("playback", "Services over time", view)


def request_explorer(request: ReportRequest) -> Iterator[Section]:
    """Yield the slow and the failed requests with their calls."""
    from foundation_lab.reporting.views.latencies import explorer_in_report

    if not request.evidence.requests.is_empty():
        view = explorer_in_report(request.evidence, request.overview)
        yield _of_view("explore", "Request explorer", view)


def waterfalls(request: ReportRequest) -> Iterator[Block]:
    """Yield what clicks on the overview open, unless the `request_explorer` holds it."""
    from foundation_lab.reporting.views.offered import waterfalls_in

    if not request.has_appendix or request.evidence.requests.is_empty():
        yield from waterfalls_in(request.overview, [request.run])


def example_session(request: ReportRequest) -> Iterator[Section]:
    """Yield the messages of the session that explains most."""
    from foundation_lab.reporting.run_report.example_session import section_of

    return section_of(request.run)


def _of_components(request: ReportRequest) -> Iterator[Section]:
    from foundation_lab.reporting.over_time.in_report import charts_in_report
    from foundation_lab.reporting.views.resources import resources_of

    has_overview = request.overview is not None
    # An overview does not draw the levels of stores and containers.
    is_repeated = has_overview and all(each.has_slots for each in model_resources(request.run))
    if not is_repeated and (resources := resources_of(request.run)) is not None:
        yield _of_view("resources-over-time", resources.title, resources)
    charts = charts_in_report(request.run, has_overview=has_overview)
    # The chart of faults and alerts comes last, because the others show them too.
    for name in sorted(charts, key=lambda name: name == "incidents"):
        yield _of_chart(name.replace("_", "-"), charts[name], request)


def _of_view(anchor: str, title: str, view: Chart | Graphic) -> Section:
    return Section(title, [Figure(lambda: view)], anchor=anchor)


def _of_chart(name: str, chart: Chart, request: ReportRequest) -> Section:
    """Return a chart with the incidents that the page lists."""
    from foundation_lab.charts.drawing.incidents import with_periods

    figure = Figure(lambda: with_periods(chart, "incident", request.evidence.incidents))
    return Section(chart.title, [figure], anchor=f"chart-{name}")
