"""The verdicts of a gate as Markdown and as JUnit XML, in which users' text stays text."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from typing import TYPE_CHECKING, Final
from xml.etree import ElementTree as ET

from foundation_lab.documents.markdown import blocks, code, inline, without_title
from foundation_lab.experiments.harness.settings import printable
from foundation_lab.output.ownership import GATE_MARK

if TYPE_CHECKING:
    from foundation_lab.experiments.gate.api import Verdicts

_NOT_IN_XML: Final = {0xFFFE: r"\ufffe", 0xFFFF: r"\uffff"}
"""The characters that XML forbids and that `printable` keeps, with their escapes."""


def markdown(verdicts: Verdicts) -> str:
    """Return a heading, a table of the objectives, and the errors and notes."""
    heading = f"### {code(verdicts.name)} {inline(verdicts.conclusion)}"
    card = replace(verdicts._card, headline="")
    return blocks(GATE_MARK, heading, without_title(verdicts._blocks_of(card))) + "\n"


def junit(verdicts: Verdicts) -> str:
    """Return a suite in which a missed objective is a failure, and a failed run is an error."""
    root = ET.Element("testsuites")
    suite = _element(root, "testsuite", name=verdicts.name)
    uses: Counter[str] = Counter()
    for objective in verdicts.objectives:
        uses[objective.name] += 1  # readers merge cases with the same name
        number = f" ({uses[objective.name]})" if uses[objective.name] > 1 else ""
        case = _element(suite, "testcase", classname=verdicts.name, name=objective.name + number)
        if misses := objective.misses:
            share = f"{len(misses)} of {len(objective.observations)} runs"
            message = f"not met in {share}; observed: {objective.observed}"
            details = "\n".join(f"seed {seed}: {each.text}" for seed, each in misses.items())
            _element(case, "failure", details, type=objective.verdict, message=message)

    case = _element(suite, "testcase", classname=verdicts.name, name="all runs complete")
    if errors := verdicts.errors:
        _element(case, "error", "\n".join(errors), type="incomplete", message=errors[0])
    _element(suite, "system-out", str(verdicts))

    counted = {"tests": "testcase", "failures": "testcase/failure", "errors": "testcase/error"}
    counts = {name: str(len(suite.findall(path))) for name, path in counted.items()}
    root.attrib.update(counts)
    suite.attrib.update(counts)
    # Some readers need a time. The objectives share their runs, so none takes any of its own.
    for element in (root, suite, *suite.iter("testcase")):
        element.set("time", "0")
    ET.indent(root)
    body = ET.tostring(root, encoding="unicode")
    return f'<?xml version="1.0" encoding="utf-8"?>\n{GATE_MARK}\n{body}\n'


def _element(parent: ET.Element, tag: str, text: str = "", **attributes: str) -> ET.Element:
    allowed = {name: _for_xml(value) for name, value in attributes.items()}
    element = ET.SubElement(parent, tag, allowed)
    element.text = _for_xml(text)
    return element


def _for_xml(text: str) -> str:
    return printable(text).translate(_NOT_IN_XML)
