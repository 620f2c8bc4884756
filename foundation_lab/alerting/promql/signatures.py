"""The supported functions of PromQL, and the types of their arguments and of operands.

A type is a letter: ``v`` for an instant vector, ``r`` for a range vector, ``s`` for a scalar and
``t`` for a text. A signature is a regular expression over these letters.
"""

from __future__ import annotations

import re
from typing import Final, cast

from foundation_lab.alerting.promql.aggregation import AGGREGATES
from foundation_lab.alerting.promql.functions import DATES, VALUES
from foundation_lab.alerting.promql.histograms import OF_NATIVE
from foundation_lab.alerting.promql.over_time import FUNCTIONS
from foundation_lab.alerting.promql.vectors import COMPARISONS
from foundation_lab.telemetry.promql.expression import (
    Aggregation,
    Call,
    Expression,
    Negation,
    Number,
    Operation,
    Text,
)
from foundation_lab.telemetry.promql.notation import is_label
from foundation_lab.telemetry.promql.regex import pattern
from foundation_lab.telemetry.promql.selector import Subquery, Window

CALLS: Final = {
    **dict.fromkeys((*FUNCTIONS, "absent_over_time"), "r"),
    **dict.fromkeys((*VALUES, "absent", "scalar", "sort", "sort_desc", "timestamp"), "v"),
    **dict.fromkeys(OF_NATIVE, "v"),
    **dict.fromkeys(DATES, "v?"),
    **dict.fromkeys(("clamp_max", "clamp_min"), "vs"),
    **dict.fromkeys(("double_exponential_smoothing", "holt_winters"), "rss"),
    **dict.fromkeys(("sort_by_label", "sort_by_label_desc"), "vt*"),
    **dict.fromkeys(("pi", "time"), ""),
    "clamp": "vss",
    "histogram_fraction": "ssv",
    "histogram_quantile": "sv",
    "label_join": "vttt*",
    "label_replace": "vtttt",
    "predict_linear": "rs",
    "quantile_over_time": "sr",
    "round": "vs?",
    "vector": "s",
}

AGGREGATIONS: Final = {
    **dict.fromkeys(AGGREGATES, "v"),
    **dict.fromkeys(("bottomk", "quantile", "topk"), "sv"),
    "count_values": "tv",
}

_NAMES: Final = {"v": "instant vector", "r": "range vector", "s": "scalar", "t": "text"}


def check(node: Expression) -> None:
    """Check the arguments or operands of an expression.

    Raises:
        ValueError: They have the wrong type or number, or a text among them is invalid.
    """
    given = "".join(map(type_of, node.parts))
    if isinstance(node, Call):
        _check_call(node.function, CALLS[node.function], given, node.parts)
    elif isinstance(node, Aggregation):
        _check_call(node.operator, AGGREGATIONS[node.operator], given, node.parts)
    elif problem := _problem(node, given):
        raise ValueError(problem)


def _check_call(name: str, wanted: str, given: str, arguments: tuple[Expression, ...]) -> None:
    if not re.fullmatch(wanted, given):
        hint = ". Add a range such as [5m]." if "r" in wanted and "r" not in given else ""
        raise ValueError(f"{name!r} expects ({_listed(wanted)}), got ({_listed(given)}){hint}")
    if name in ("label_replace", "label_join", "count_values"):
        label = cast("Text", arguments[given.index("t")]).value
        if not is_label(label):
            message = (
                f"{label!r} is not a valid label name. Use letters, digits, dots and underscores."
            )
            raise ValueError(message)
    if name == "label_replace":
        pattern(cast("Text", arguments[4]).value)


def _problem(node: Expression, given: str) -> str:
    if isinstance(node, Subquery):
        return (
            "" if given == "v" else f"a subquery expects an instant vector, got a {_listed(given)}"
        )
    if wrong := given.strip("sv"):
        return f"an operator expects scalars or instant vectors, got a {_NAMES[wrong[0]]}"
    if not isinstance(node, Operation):
        return ""
    name, compares = repr(node.operator), node.operator in COMPARISONS
    of_sets = node.operator in ("and", "or", "unless")
    twice = node.on and set(node.copied) & set(node.labels or ())
    problems = (
        (node.as_number and not compares, f"{name} is not a comparison. Remove 'bool'."),
        (
            compares and given == "ss" and not node.as_number,
            f"comparing two scalars with {name} requires 'bool'",
        ),
        (
            (of_sets or node.labels) and "s" in given,
            f"{name} requires a vector on both sides here, got a scalar",
        ),
        (of_sets and node.many, f"{name} does not support grouping. Remove 'group_{node.many}'."),
        (twice, f"a label is in both 'on' and 'group_{node.many}'. Remove it from one."),
    )
    return next((text for found, text in problems if found), "")


def type_of(node: Expression) -> str:
    """Return the letter for the type of an expression."""
    match node:
        case Number() | Call(function="pi" | "time" | "scalar"):
            return "s"
        case Text():
            return "t"
        case Window() | Subquery():
            return "r"
        case Operation() | Negation() if "v" not in map(type_of, reversed(node.parts)):
            return "s"
    return "v"


def _listed(signature: str) -> str:
    parts = re.findall(r"(\w)([?*]?)", signature)
    return ", ".join(f"{optional and 'optional '}{_NAMES[kind]}" for kind, optional in parts)
