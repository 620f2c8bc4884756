"""No line crosses a text in the maps of services. The graphs are random, with seeds from 0 on."""

import random
import re
from itertools import combinations, pairwise

import numpy as np
import polars as pl
import pytest

from foundation_lab.reporting.drawing.marks import Arrow, Label, Rule
from foundation_lab.reporting.of_results.service_map import service_map
from foundation_lab.reporting.views.layout import BOX, layout

NAMES = ["db", "ts-order-other-service", "WWWWMMMM", "注文サービス", "server:a_long_name_" * 3]
STEPS = np.linspace(0, 1, 100)[:, None]


def random_calls(seed):
    """Return pairs of services with cycles, skipped layers, failures and several entries."""
    draw = random.Random(seed)
    names = [f"{draw.choice(NAMES)}{n}"[-38:] for n in range(draw.randint(2, 14))]
    pairs = dict.fromkeys(tuple(draw.sample(names, 2)) for _ in range(draw.randint(1, 24)))
    rows = [
        (caller, callee, draw.choice([1, 12_345_678]), draw.choice([0, 0.01, 0.6]), 0.123, 0.5)
        for caller, callee in [*pairs, *((None, name) for name in names[:2])]
    ]
    columns = ["caller", "service", "count", "errors", "p50", "utilisation"]
    return pl.DataFrame(rows, schema=columns, orient="row")


def text_boxes(chart):
    """Return left, top, right and bottom of each text, for a font that is wider than usual."""

    def box(text, x, top, size):
        lines = text.split("\n")
        width = size * max(sum(1 if c in "WM" or c > "ヿ" else 0.63 for c in s) for s in lines)
        return x - width / 2, top, x + width / 2, top + 1.3 * size * len(lines)

    services = chart.marks[-1]
    boxes = [
        box(text, x, y + 12, 12)
        for text, x, y in zip(services.labels, services.x, services.y, strict=True)
    ]
    for label in (each for each in chart.guides if isinstance(each, Label)):
        height = 1.3 * label.size * len(label.text.split("\n"))
        boxes.append(box(label.text, label.at.x, label.at.y - label.at.up - height, label.size))
    return np.array(boxes)


def is_inside(points, boxes, margin):
    low, high = boxes[:, :2] - margin, boxes[:, 2:] + margin
    return ((points[:, None] > low) & (points[:, None] < high)).all(axis=2).any()


@pytest.mark.parametrize(
    "seeds", [range(12), pytest.param(range(12, 150), marks=pytest.mark.trials)]
)
def test_texts_are_within_the_map_and_clear_of_lines_and_of_each_other(seeds):
    for seed in seeds:
        chart = service_map(random_calls(seed))
        boxes = text_boxes(chart)
        lines = [each for each in chart.guides if isinstance(each, Rule | Arrow)]
        ends = np.array([[each.start[:2], each.end[:2]] for each in lines])
        points = ends[:, None, 0] + STEPS * (ends[:, None, 1] - ends[:, None, 0])
        assert not is_inside(points.reshape(-1, 2), boxes, margin=2), seed
        for one, other in combinations(boxes, 2):
            assert (one[2:] <= other[:2]).any() or (other[2:] <= one[:2]).any(), seed

        left, right, top, bottom = chart.margins
        room = (chart.width - left - right, chart.height - top - bottom)
        (panel,) = chart.panels
        assert (panel.x.range[1], panel.y.range[0]) == pytest.approx(room, abs=0.5)
        assert ((boxes >= 0) & (boxes <= room * 2)).all(), seed


def test_each_arrow_leads_from_its_caller_to_its_callee():
    calls = [("a", "b"), ("b", "c"), ("a", "c"), ("c", "a")]
    pairs = pl.DataFrame(calls, schema=["caller", "service"], orient="row")
    chart = service_map(pairs.with_columns(count=1, errors=0.0, p50=1.0))
    services = chart.marks[-1]

    def nearest(at):
        distances = np.hypot(np.array(services.x) - at.x, np.array(services.y) - at.y)
        return services.labels[distances.argmin()]

    found, way = [], []
    for guide in chart.guides:
        if isinstance(guide, Rule):
            way.append(guide)
        elif isinstance(guide, Arrow):
            assert all(one.end == other.start for one, other in pairwise(way))
            assert nearest(way[-1].end) == nearest(guide.end)
            found.append((nearest(way[0].start), nearest(guide.end)))
            way = []
    assert found == calls


def test_arrows_of_the_playback_cross_no_box():
    weights = np.hstack([(1 - STEPS) ** (3 - n) * STEPS**n * k for n, k in enumerate((1, 3, 3, 1))])
    for seed in range(40):
        draw = random.Random(seed)
        arrows = dict.fromkeys(tuple(draw.sample(range(9), 2)) for _ in range(draw.randint(1, 20)))
        _, corners, paths = layout(range(9), list(arrows))
        boxes = np.array([(*corner, *np.add(corner, BOX)) for corner in corners.values()])
        for path in paths.values():
            curves = np.array(re.findall(r"-?\d+", path), dtype=float).reshape(-1, 4, 2)
            passages = [a[-1] + STEPS * (b[0] - a[-1]) for a, b in pairwise(curves)]
            points = np.concatenate([*(weights @ curve for curve in curves), *passages])
            assert not is_inside(points, boxes, margin=-1), seed
