"""Reads drawn values back from the HTML and SVG of views."""

import ast
import re
from types import SimpleNamespace
from xml.etree import ElementTree as ET

import numpy as np

from foundation_lab.units.clock import Clock


def blank_recording(seconds, begin=0):
    """Return what views need of a recording without faults, beside the data that they are given."""
    facts = SimpleNamespace(name="shop", function=None, sample_rate=None, unknown_outcomes=())
    span = begin, begin + seconds
    return SimpleNamespace(facts=facts, horizon=span, _extent=span, clock=Clock(), counts={})


def parsed(html):
    return ET.fromstring(f"<root>{html}</root>")


def of_class(element, name):
    return [each for each in element.iter() if name in each.get("class", "").split()]


def text_of(element):
    return "".join(element.itertext())


def percents(element):
    """Return the positions and widths in an element's style."""
    pairs = re.findall(r"([\w-]+):(-?[\d.]+)%", element.get("style"))
    return {key: float(value) for key, value in pairs}


def labels(axis, side):
    return {each.text: percents(each)[side] for each in axis}


def heights(path):
    """Return the height of a stepped area in percent, for each unit of its width."""
    found, height = [], 0
    assert path.get("d").startswith("M0 100H")
    for x, y in re.findall(r"H(\d+)V([\d.]+)", path.get("d")):
        found += [height] * (int(x) - len(found))
        height = 100 - float(y)
    assert height == 0
    return found


def opacities(svg, style):
    """Return the opacity at each unit square of a picture, the top row first."""
    _, _, width, height = map(int, svg.get("viewBox").split())
    grid = np.zeros((height, width))
    for path in of_class(svg, style):
        for cell in re.findall(r"M(\d+) (\d+)H(\d+)v(\d+)H\1z", path.get("d")):
            left, top, right, rows = map(int, cell)
            grid[top : top + rows, left:right] += float(path.get("opacity"))
    return grid


def pasted(line, variables=None):
    """Return the value of a line of Python, as a notebook's cell would."""
    variables = {} if variables is None else variables
    *statements, last = ast.parse(line).body
    exec(ast.unparse(ast.Module(statements, [])), variables)
    return eval(ast.unparse(last), variables)
