"""Reads the rows of a waterfall."""

from foundation_lab.analytics.waterfalls.waterfall import waterfall
from foundation_lab.charts.shapes.waterfall import Phase


def drawn(run, request=None, **options):
    return waterfall(run, request, **options).waterfall


def rows(run, request=None, **options):
    """Return each row's indented texts, its start and end, and its time waiting and working."""
    found = []
    for span in drawn(run, request, **options).spans:
        text = " " * span.depth + " | ".join(filter(None, span[:3]))
        times = [span.start, span.end, spent(span, Phase.WAITING), spent(span, Phase.WORKING)]
        found.append((text, *(round(time, 6) for time in times)))
    return found


def spent(span, phase):
    return sum(end - start for own, start, end in span.parts if own is phase)
