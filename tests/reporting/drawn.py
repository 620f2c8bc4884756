"""Reads the values back from a drawn chart as a person does: by the labels of its axes.

`Picture` reads the SVG document of a chart, and `InReport` its HTML in a report. Both return
shapes as lists of points in the units of the labels. Times of day become minutes, and the names of
categories their places in the alphabet.
"""

import re
from xml.etree import ElementTree as ET

import numpy as np

from foundation_lab.charts.page.graphic import graphic_of
from foundation_lab.charts.svg.page import picture
from foundation_lab.reporting import charts
from foundation_lab.reporting.over_time import in_report, requests

CHARTS = {
    "throughput": charts.throughput,
    "event_rates": charts.event_rates,
    **{name: charts.as_figure(draw) for name, draw in in_report.CHARTS.items()},
}
"""The charts that need only a recording, as functions that return a figure."""

comparison = charts.as_figure(requests.comparison)

BELOW_MIDDLE = 3.9
"""The pixels between the middle of a label and its baseline."""


def number(label):
    if found := re.fullmatch(r"(\d\d):(\d\d)", label):
        return 60 * int(found[1]) + int(found[2])
    if re.fullmatch("[a-z]", label):
        return ord(label) - ord("a")
    return float(re.sub(r",|( [mµ]?s| min| h| %|/[shd])$", "", label))


def scale_of(labels):
    """Return the function from positions to values: linear if the labels allow it, or else log."""
    positions = np.array(list(labels.values()))
    values = np.array([number(each) for each in labels], dtype=float)
    for forward, back in ((np.positive, np.positive), (np.log, np.exp)):
        line = np.polyfit(positions, forward(values), 1)
        error = np.abs(np.polyval(line, positions) - forward(values)).max()
        if error < 0.005 * np.ptp(forward(values)):
            return lambda position, line=line, back=back: float(back(np.polyval(line, position)))
    raise AssertionError(f"the labels are on no scale: {labels}")


def outlines(path):
    """Return the points of each part of a path with absolute commands."""
    parts = []
    for command, arguments in re.findall(r"([MLHV])([-\d. ]+)", path):
        given = [float(each) for each in arguments.split()]
        if command == "M":
            parts.append([])
        elif command in "HV":
            x, y = parts[-1][-1]
            given = [given[0], y] if command == "H" else [x, given[0]]
        parts[-1].append(tuple(given))
    return parts


def share(percent):
    return float(percent.removesuffix("%")) / 100


class Drawn:
    """The panels of a chart; a subclass finds them and their axes."""

    def shapes(self, name, panel=0):
        """Return the lines and areas of a mark."""
        return [shape for _, shape in self.painted_shapes(name, panel)]

    def painted_shapes(self, name, panel=0):
        """Return the lines and areas of a mark, each with the attributes of its path."""
        return self._paths(self._mark(name, panel), panel)

    def guides(self, panel=0):
        """Return the shapes of boxes, rules and arrows."""
        groups = self.panels[panel].findall("{*}g[@class='guide']")
        return [shape for group in groups for _, shape in self._paths(group, panel)]

    def boxes(self, name, panel=0):
        """Return left, right, bottom and top of each rectangle of a mark."""
        return [box(shape) for shape in self.shapes(name, panel)]

    def markers(self, name, panel=0):
        """Return the positions of the markers of a mark."""
        markers = self._mark(name, panel).findall("{*}g/*")
        places = [(e.get("cx", e.get("x")), e.get("cy", e.get("y"))) for e in markers]
        return [self.value(share(x), share(y), panel) for x, y in places]

    def texts(self, name, panel=0):
        """Return the texts within a mark, with their positions."""
        pinned = self._mark(name, panel).findall(".//{*}svg[@x][{*}text]")
        return {
            "".join(each.itertext()): self.value(share(each.get("x")), share(each.get("y")), panel)
            for each in pinned
        }

    def _mark(self, name, panel):
        return self.panels[panel].find(f"{{*}}g[@aria-label='{name}']")

    def _paths(self, group, panel):
        found = []
        for layer in group.findall("{*}svg[@viewBox]"):
            _, _, width, height = map(float, layer.get("viewBox").split())
            for path in layer.findall(".//{*}path"):
                for part in outlines(path.get("d")):
                    shape = [self.value(x / width, y / height, panel) for x, y in part]
                    found.append((path.attrib, shape))
        return found


class Picture(Drawn):
    def __init__(self, chart_or_svg):
        svg = chart_or_svg if isinstance(chart_or_svg, str) else picture(chart_or_svg)
        self.root = ET.fromstring(svg)
        frames = self.root.findall("{*}svg/{*}svg[@class='frame']")
        self.panels = [each for each in frames if each.find("{*}g[@class='mark']") is not None]
        self._behind = [each for each in frames if each not in self.panels]
        self.legend = [each.text for each in self.root.findall("{*}g[@class='legend']/{*}text")]
        captions = self.root.findall("{*}svg/{*}svg[@x='100.00%']/{*}text/{*}tspan")
        self.legend += dict.fromkeys(each.text for each in captions)

    def labels(self, side, panel=0):
        """Return the labels of an axis with their pixels; a panel may use those further down."""
        axes = self.root.findall(f"{{*}}g[@class='{side}-axis']")[panel:]
        axis = next(each for each in axes if len(each))
        shift = BELOW_MIDDLE if side == "y" else 0
        return {each.text: float(each.get(side)) - shift for each in axis}

    def value(self, across, down, panel):
        x, y, width, height = (
            float(self.panels[panel].get(n)) for n in ("x", "y", "width", "height")
        )
        to_x, to_y = scale_of(self.labels("x", panel)), scale_of(self.labels("y", panel))
        return to_x(x + across * width), to_y(y + down * height)

    def faults(self):
        shapes = (found for frame in self._behind for found in self._paths_in(frame))
        return [box(shape)[:2] for paint, shape in shapes if paint["fill"] != "none"]

    def alerts(self):
        """Return the times at which alerts fire, and those at which they are resolved."""
        frame, to_x = self.panels[-1], scale_of(self.labels("x"))
        left, width = float(frame.get("x")), float(frame.get("width"))
        return [
            [to_x(left + width * share(each.get("x"))) for each in mark.findall("{*}g/*")]
            for mark in frame
        ]

    def _paths_in(self, frame):
        return [found for group in frame for found in self._paths(group, 0)]


class InReport(Drawn):
    def __init__(self, chart_or_html):
        if isinstance(chart_or_html, str):
            body = chart_or_html
        else:
            view = graphic_of(chart_or_html)
            body, self.data = view.body, view.data
        self.root = ET.fromstring(f"<div>{body}</div>")
        self.panels = self.root.findall(".//div[@class='zoom']/div/svg[@class='marks']")
        entries = self.root.findall(".//div[@class='captions']//b")
        entries += self.root.findall(".//div[@class='legend']/span")
        self.legend = list(dict.fromkeys("".join(each.itertext()) for each in entries))
        names = self.root.findall(".//div[@class='marked']//p")
        self.ruler = ["".join(each.itertext()) for each in names]

    def labels(self, side, panel=0):
        """Return the labels of an axis with their shares, from the left or from the top."""
        axes = self.root.findall(f".//div[@class='{'axis' if side == 'x' else 'scale'}']")
        labels = axes[min(panel, len(axes) - 1)]
        places = (re.search(r":(.*?%)", each.get("style"))[1] for each in labels)
        shares = {"".join(e.itertext()): share(at) for e, at in zip(labels, places, strict=True)}
        return shares if side == "x" else {text: 1 - at for text, at in shares.items()}

    def value(self, across, down, panel):
        return scale_of(self.labels("x", panel))(across), scale_of(self.labels("y", panel))(down)

    def faults(self):
        return self._stripes("band")

    def alerts(self):
        return [[start for start, _ in self._stripes(style)] for style in ("fires", "resolved")]

    def _stripes(self, style):
        to_x = scale_of(self.labels("x"))
        stripes = self.root.findall(f".//div[@class='zoom']/div/i[@class='{style}']")
        places = (map(share, re.findall(r"[\d.]+%", each.get("style"))) for each in stripes)
        return [(to_x(left), to_x(left + width)) for left, width in places]


def box(shape):
    xs, ys = zip(*shape, strict=True)
    return min(xs), max(xs), min(ys), max(ys)


def assert_near(drawn, expected, *, within=0.03):
    """Compare nested lists of numbers, which were rounded to a tenth of a pixel."""
    assert np.shape(drawn) == np.shape(expected), drawn
    np.testing.assert_allclose(drawn, expected, rtol=0.005, atol=within)
