"""Reads drawn values back from the HTML and SVG of views."""

import ast
from xml.etree import ElementTree as ET


def parsed(html):
    return ET.fromstring(f"<root>{html}</root>")


def of_class(element, name):
    return [each for each in element.iter() if name in each.get("class", "").split()]


def text_of(element):
    return "".join(element.itertext())


def pasted(line, variables=None):
    """Return the value of a line of Python, as a notebook's cell would."""
    variables = {} if variables is None else variables
    *statements, last = ast.parse(line).body
    exec(ast.unparse(ast.Module(statements, [])), variables)
    return eval(ast.unparse(last), variables)
