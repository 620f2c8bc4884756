"""No line crosses a text in the maps of services. The graphs are random, with seeds from 0 on."""

import math
import random
import re
from itertools import combinations, pairwise

import numpy as np
import polars as pl
import pytest

from foundation_lab.analytics.plots.service_map import MOST_PAIRS, service_map
from foundation_lab.charts.drawing.marks import Arrow, Label, Line
from foundation_lab.reporting.views.services import BOX, arrange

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


def pixels(chart, x, y):
    """Return the pixels from the upper left corner of the map."""
    left, right, top, bottom = chart.margins
    (panel,) = chart.panels
    across = (chart.width - left - right) / panel.x.range[1]
    down = (chart.height - top - bottom) / panel.y.range[0]
    return np.stack([across * np.array(x), down * np.array(y)], axis=-1)


def guides(chart, kind):
    return [each for each in chart.guides if isinstance(each, kind)]


def text_boxes(chart):
    """Return left, top, right and bottom of each text, for a font that is wider than usual."""

    def width(line):
        return sum(1 if c in "WM" or c > "ヿ" else 0.32 if c in " .,:·" else 0.63 for c in line)

    boxes = []
    for label in guides(chart, Label):
        lines = label.text.split("\n")
        size = label.size * np.array([max(map(width, lines)), 1.3 * len(lines)])
        before = ["left", "center", "right"].index(label.side) / 2
        above = ["top", "middle", "bottom"].index(label.edge) / 2
        at = pixels(chart, *label.at[:2]) + np.array([label.at.right, -label.at.up])
        corner = at - size * (before, above)
        boxes.append([*corner, *(corner + size)])
    return np.array(boxes)


def map_of(calls, **columns):
    pairs = pl.DataFrame(calls, schema=["caller", "service"], orient="row")
    return service_map(pairs.with_columns(**{"count": 1, "errors": 0.0, "p50": 1.0} | columns))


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
        lines = [pixels(chart, each.x, each.y) for each in chart.marks if isinstance(each, Line)]
        ends = np.array([pair for line in lines for pair in pairwise(line)])
        points = ends[:, None, 0] + STEPS * (ends[:, None, 1] - ends[:, None, 0])
        assert not is_inside(points.reshape(-1, 2), boxes, margin=2), seed
        for one, other in combinations(boxes, 2):
            assert (one[2:] <= other[:2]).any() or (other[2:] <= one[:2]).any(), seed

        left, right, top, bottom = chart.margins
        room = (chart.width - left - right, chart.height - top - bottom)
        assert ((boxes > -1) & (boxes - 1 < room * 2)).all(), seed


@pytest.mark.parametrize("further", [[], list(pairwise("cdefgh"))], ids=["across", "downward"])
def test_each_arrow_leads_from_its_caller_to_its_callee(further):
    calls = [("a", "b"), ("b", "c"), ("a", "c"), ("c", "a"), *further]
    chart = map_of(calls)
    names = {each.at[:2]: each.text for each in guides(chart, Label)}
    lines = [each for each in chart.marks if isinstance(each, Line)]
    found = []
    for line, head in zip(lines, guides(chart, Arrow), strict=True):
        assert math.dist((line.x[-1], line.y[-1]), head.end[:2]) == pytest.approx(20)
        found.append((names[line.x[0], line.y[0]], names[head.end[:2]]))
    assert found == calls


@pytest.mark.parametrize(("count", "is_vertical"), [(3, False), (7, True), (30, True)])
def test_chain_of_services_fits_a_narrow_cell_at_full_size(count, is_vertical):
    chart = map_of(list(pairwise(f"service_{n}" for n in range(count))))
    assert chart.width == 680
    assert max(each.size for each in guides(chart, Label)) == 12
    assert len(set(chart.marks[-1].x)) == (1 if is_vertical else count)


def test_map_that_is_wide_in_both_directions_gets_smaller_texts():
    chain = pairwise(["frontend", "checkout", "payments", "gateway"])
    chart = map_of([*chain, *(("gateway", f"database_{n}") for n in range(8))])
    assert chart.width == 680
    assert 9 <= max(each.size for each in guides(chart, Label)) < 12


def test_of_very_many_pairs_the_failing_and_the_busiest_are_drawn():
    count = pl.int_range(1, 1001)
    calls = [("web", f"s{n}") for n in range(1000)]
    chart = map_of(calls, count=count, errors=(count == 1).cast(pl.Float64))
    assert set(chart.marks[-1].texts) == {"web", "s0", *(f"s{n}" for n in range(801, 1000))}
    assert f"{MOST_PAIRS} of 1,000 pairs" in chart.notes


def test_arrows_of_the_playback_cross_no_box():
    weights = np.hstack([(1 - STEPS) ** (3 - n) * STEPS**n * k for n, k in enumerate((1, 3, 3, 1))])
    for seed in range(40):
        draw = random.Random(seed)
        arrows = dict.fromkeys(tuple(draw.sample(range(9), 2)) for _ in range(draw.randint(1, 20)))
        _, corners, paths = arrange(range(9), list(arrows))
        boxes = np.array([(*corner, *np.add(corner, BOX)) for corner in corners.values()])
        for path in paths.values():
            curves = np.array(re.findall(r"-?\d+", path), dtype=float).reshape(-1, 4, 2)
            passages = [a[-1] + STEPS * (b[0] - a[-1]) for a, b in pairwise(curves)]
            points = np.concatenate([*(weights @ curve for curve in curves), *passages])
            assert not is_inside(points, boxes, margin=-1), seed
