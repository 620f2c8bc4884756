"""User-facing messages and file positions for the validation errors of a pydantic model."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from types import UnionType
from typing import Any, cast

from pydantic import ValidationError
from pydantic_core import ErrorDetails

from foundation_lab.scenario.yaml.data_paths import data_path, full_path_hint, value_at
from foundation_lab.scenario.yaml.diagnostics import (
    Data,
    DataPath,
    Place,
    Problem,
    shortened,
    suggestion,
)
from foundation_lab.scenario.yaml.names import NAME, STREAM, TARGET, TITLE
from foundation_lab.scenario.yaml.schema_keys import keys_by_kind, known_keys, known_tags
from foundation_lab.units.quantities import HOW_TO_WRITE_SECONDS, PERCENTAGE, as_seconds, per_second


def explain(
    error: ValidationError,
    schema: dict[str, Any],
    data: Data,
    locate: Callable[[DataPath, bool], Place],
) -> tuple[Problem, ...]:
    """Return the validation errors of a model as problems, in the order of the file.

    If no member of a union accepts a value, a single problem lists everything that is valid there.
    A validator can report several problems with one `PydanticCustomError` whose context has
    `problems`: pairs of a path, relative to the validated value, and a message.

    Args:
        error: The exception that the validation of `data` as JSON raised.
        schema: The JSON Schema of the model.
        data: The validated data.
        locate: Returns the position of the value at a path or, if the second argument is true, of
            its key; for a path that does not exist, the position of the enclosing value.
    """
    findings = [
        finding
        for each in error.errors(include_url=False)
        for finding in _findings(each, data, schema)
    ]
    problems = [
        Problem.at(
            locate(finding.path, finding.at_key),
            finding.message,
            finding.hint,
            path=finding.path,
            value=finding.value,
            known=finding.known,
        )
        for finding in _merged(findings)
    ]
    return tuple(sorted(dict.fromkeys(problems), key=_order))


@dataclass(frozen=True, slots=True)
class _Finding:
    path: DataPath
    value: str
    message: str
    hint: str = ""
    known: tuple[str, ...] = ()
    expected: str = ""  # description of valid values, from which `_merged` makes a message
    at_key: bool = False


def _findings(error: ErrorDetails, data: Data, schema: dict[str, Any]) -> Iterator[_Finding]:
    path, kind, context = data_path(error, data), error["type"], error.get("ctx", {})
    if kind == "missing":
        meaning = known_keys(schema, path[:-1], data).get(str(path[-1]), {}).get("description", "")
        yield _missing_key(path, meaning, value_at(data, path[:-1]))
    elif kind == "extra_forbidden":
        yield _unknown_key(path, data, schema)
    elif kind.startswith("union_tag_") and (key := _tag_key(context["discriminator"])):
        yield _wrong_tag(error, (*path, key), data, schema)
    elif "problems" in context:
        for inner, message in context["problems"]:
            whole = (*path, *inner)
            yield _Finding(whole, shortened(value_at(data, whole)), message)
    else:
        found = _wrong_value(error, path, data)
        if found.expected == "a mapping" and (kinds := known_tags(schema, path, data)):
            hint = found.hint or "use {kind: …} with one of the kinds below"
            found = replace(found, hint=hint, known=kinds)
        elif found.expected == "a mapping" and not found.hint:
            keys = tuple(known_keys(schema, path, data))
            hint = "write `key: value` pairs with the keys below" if keys else ""
            found = replace(found, hint=hint, known=keys)
        if found.expected == "a mapping" and path[:1] == ("notifiers",):
            # A URL or token was probably written in place of the reference to it.
            found = replace(found, value="***")
        yield found


def _missing_key(
    path: DataPath, meaning: str, around: Data, known: tuple[str, ...] = ()
) -> _Finding:
    message = f"Required key {shortened(path[-1])} is missing"
    hint = f"add it ({meaning.partition('. ')[0].rstrip('.')})" if meaning else "add it"
    if isinstance(around, dict) and any(key.startswith(f"{path[-1]}:") for key in around):
        hint = _NO_SPACE
    elif isinstance(around, dict) and path[-1] == "kind" and "type" in around:
        hint = "rename 'type' to 'kind'"
    return _Finding(path, "", message, hint, known)


def _unknown_key(path: DataPath, data: Data, schema: dict[str, Any]) -> _Finding:
    if misplaced := _misplaced_kind(path[:-1], data, schema):
        return misplaced  # equal for all its keys, and so reported once
    keys, key, value = known_keys(schema, path[:-1], data), path[-1], value_at(data, path)
    known, message = tuple(keys), f"Unknown key {shortened(key)}"
    name, colon, _ = str(key).partition(":")
    typed = _NO_SPACE if colon and name in known else ""
    hint = (
        typed
        or _similar_key(str(key), keys)
        or (full_path_hint(data, path) if len(path) == 1 else "")
        or _remove_or_change_kind(path, data, schema)
    )
    for current, about in keys.items():
        if about.get("older_name") == key:  # accepted, unless the current key is there, too
            message, hint = f"{key!r} is an older name for {current!r}", "specify only one of them"
    return _Finding(path, shortened(value), message, hint, known, at_key=True)


_WORDS_FOR_SHARES = frozenset({"fraction", "percentage", "proportion", "ratio", "share"})

_SYNONYMS = {
    "horizon": {"duration", "until", "run_time"},
    "concurrency": {"workers", "capacity", "threads"},
    "max_attempts": {"retries", "max_retries"},
    "at": {"start"},
    "until": {"end"},
    "duration": {"end", "until"},
    "service": {"target"},
}
"""For each key, the names that users guess for it and that a spelling check would not find."""


def _similar_key(key: str, keys: dict[str, Any]) -> str:
    """Return a hint at the valid key that was probably meant; empty if there is none.

    A word for a share can only mean a key that takes one. By its letters alone, ``fraction`` would
    be taken for ``duration``.
    """
    for name, guesses in _SYNONYMS.items():
        if name in keys and key in guesses:
            return f"did you mean {name!r}?"
    if key not in _WORDS_FOR_SHARES:
        return suggestion(key, keys)
    shares = [name for name, about in keys.items() if _takes_a_share(about)]
    return f"did you mean {shares[0]!r}?" if len(shares) == 1 else suggestion(key, shares)


def _takes_a_share(about: dict[str, Any]) -> bool:
    return any(each.get("pattern") == PERCENTAGE for each in about.get("anyOf", [about]))


def _misplaced_kind(path: DataPath, data: Data, schema: dict[str, Any]) -> _Finding | None:
    """Return the finding for a mapping whose `kind` belongs one level deeper, if it is one.

    An example is a distribution in place of a step, which takes it as the value of ``work``.
    """
    mapping, keys = value_at(data, path), known_keys(schema, path, data)
    kind = mapping.get("kind") if isinstance(mapping, dict) and "kind" not in keys else None
    homes = [key for key in keys if kind in known_tags(schema, (*path, key), data)]
    if not homes:
        return None
    message = f"A mapping of kind {shortened(kind)} cannot be used directly here"
    hint = f"wrap it in `{homes[0]}:`, as in {{{homes[0]}: {{kind: {kind}, …}}}}"
    return _Finding((*path, "kind"), shortened(kind), message, hint, tuple(keys))


_PERCENTILE = re.compile(r"p[\d.]+|quantiles")

_FEW_KINDS = 2
"""A key that more kinds have does not show which of them was meant."""


def _remove_or_change_kind(path: DataPath, data: Data, schema: dict[str, Any]) -> str:
    """Return the hint for a key that the kind of its mapping lacks.

    Another kind is suggested only if it has as many of the given keys; otherwise it does another
    job, as a network link with a ``latency`` is not a backend.
    """
    key, given = str(path[-1]), set(cast("dict[str, Data]", value_at(data, path[:-1])))
    own = known_keys(schema, path[:-1], data).keys()
    by_kind = dict(keys_by_kind(schema, path[:-1], data))
    if "quantiles" in by_kind and _PERCENTILE.fullmatch(key):
        keys = "this key" if key in by_kind["quantiles"] else "keys such as p50, p99 and p999"
        return f"use 'kind: quantiles', which accepts {keys}, or remove it"
    if key in by_kind:
        return f"add a separate entry with 'kind: {key}', or remove this key"
    fitting = (kind for kind, keys in by_kind.items() if len(given & keys) >= len(given & own))
    kinds = [kind for kind in fitting if key in by_kind[kind]]
    if 1 <= len(kinds) <= _FEW_KINDS:
        return f"change the kind to {' or '.join(kinds)}, which accepts this key, or remove it"
    return "remove it"


def _wrong_tag(error: ErrorDetails, path: DataPath, data: Data, schema: dict[str, Any]) -> _Finding:
    if error["type"] == "union_tag_not_found":
        known = known_tags(schema, path[:-1], data)
        around = value_at(data, path[:-1])
        return _missing_key(path, "one of the values below", around, known)
    known, tag = _quoted(error["ctx"]["expected_tags"]), value_at(data, path)
    hint = suggestion(str(tag), known) or "use one of the values below"
    return _Finding(path, shortened(tag), f"Unknown {path[-1]} {shortened(tag)}", hint, known)


def _wrong_value(error: ErrorDetails, path: DataPath, data: Data) -> _Finding:
    kind, context = error["type"], error.get("ctx", {})
    at_key = error["loc"][-1:] == ("[key]",)
    value = path[-1] if at_key else value_at(data, path)
    if kind in {"value_error", "assertion_error"}:
        return _Finding(path, shortened(value), str(context["error"]), at_key=at_key)
    if kind not in _EXPECTED:
        problem = error["msg"].removeprefix("Input ").replace("input", "it")
        message = f"The value {problem}, got {shortened(value)}"
        return _Finding(path, shortened(value), message, at_key=at_key)
    limits = {key: f"{at:g}" if isinstance(at, float) else at for key, at in context.items()}
    expected = _PATTERNS.get(str(context.get("pattern"))) or _EXPECTED[kind].format_map(limits)
    known = _choices(context["expected"]) if kind in {"literal_error", "enum"} else ()
    hint = suggestion(str(value), known) or _remedy(expected, value)
    return _Finding(path, shortened(value), "", hint, known, expected, at_key)


def _remedy(expected: str, value: Data) -> str:
    """Return a hint if the value looks like a common mistake."""
    for wanted, given, pattern, hint in _MISTAKES:
        if (
            re.fullmatch(wanted, expected)
            and isinstance(value, given)
            and re.fullmatch(pattern, str(value), re.DOTALL)
        ):
            entries = ", ".join(each.strip() for each in re.split(_SEPARATOR, str(value)))
            return hint.format(shortened(value), entries=entries)
    if isinstance(value, str) and expected in {"a number", "an integer"}:
        return _without_unit(value, whole=expected != "a number")
    return ""


def _without_unit(text: str, *, whole: bool) -> str:
    """Return a hint for a number with a unit; following it must not change the meaning.

    >>> _without_unit("5%", whole=False), _without_unit("120/min", whole=False)
    ('write 0.05', 'write 2 (per second)')
    """
    found = re.fullmatch(r"([-+]?\d*\.?\d+)\s*([^\d\s.,].*)", text)
    if found is None:
        return ""
    number, unit = float(found[1]), found[2]
    rate = per_second(text)
    if isinstance(rate, float) and not whole:
        return f"write {rate:.12g} (per second)"
    factor = {"k": 1e3, "K": 1e3, "M": 1e6, "x": 1, "%": None if whole else 0.01}.get(unit)
    if factor is not None:
        return f"write {number * factor:.12g}"
    if as_seconds(text) is not None:
        return "use a plain number, because this setting is not a duration"
    return "convert the value to this setting's unit, and omit the suffix"


def _quoted(text: str) -> tuple[str, ...]:
    return tuple(re.findall(r"'([^']*)'", text))


def _tag_key(discriminator: str) -> str:
    """Return the key of a union's tag; `discriminator` is the key or a function `<key>_of`."""
    found = re.fullmatch(r"'(\w+)'|(\w+)_of\(\)", discriminator)
    return (found[1] or found[2]) if found else ""


def _choices(text: str) -> tuple[str, ...]:
    return _quoted(text) or tuple(re.split(r", | or ", text))


def _merged(findings: list[_Finding]) -> Iterator[_Finding]:
    """Merge the findings of several union members about the same value.

    The finding of a member that expects another type is dropped if a different member accepts the
    type and reports a problem with the value or inside it.
    """
    inner = {found.path[:depth] for found in findings for depth in range(len(found.path))}
    inner |= {found.path for found in findings if not (found.expected or found.at_key)}
    mismatches: dict[tuple[DataPath, bool], list[_Finding]] = {}
    for found in findings:
        if not found.expected:
            yield found
        elif found.at_key or found.path not in inner:
            mismatches.setdefault((found.path, found.at_key), []).append(found)
    for (path, at_key), same in mismatches.items():
        expected = " or ".join(dict.fromkeys(each.expected for each in same))
        yield _Finding(
            path,
            same[0].value,
            f"Expected {expected}, got {same[0].value}",
            next((each.hint for each in same if each.hint), ""),
            tuple(dict.fromkeys(known for each in same for known in each.known)),
            at_key=at_key,
        )


def _order(problem: Problem) -> tuple[bool, int, int]:
    return not problem.line, problem.line, problem.column


_SECONDS = "a number of seconds"
_NUMERIC = ".*number.*|an integer|at (least|most) .*"

# Expected value by pydantic's error type; the `{}` fields come from the context of the error.
_EXPECTED = {
    "string_type": "a string",
    "string_too_short": "a string of {min_length} or more characters",
    "string_too_long": "a string of at most {max_length} characters",
    "string_pattern_mismatch": "a string matching the pattern {pattern}",
    "bool_type": "true or false",
    "int_type": "an integer",
    "int_parsing": "an integer",
    "float_type": "a number",
    "seconds_type": _SECONDS,
    "finite_number": "a finite number",
    "greater_than": "a number greater than {gt}",
    "greater_than_equal": "at least {ge}",
    "less_than": "a number less than {lt}",
    "less_than_equal": "at most {le}",
    "multiple_of": "a multiple of {multiple_of}",
    "dict_type": "a mapping",
    "model_type": "a mapping",
    "model_attributes_type": "a mapping",
    "list_type": "a list",
    "tuple_type": "a list",
    "too_short": "{min_length} or more entries",
    "too_long": "{max_length} or fewer entries",
    "literal_error": "one of the values below",
    "enum": "one of the values below",
}

_A_NAME = (
    "a name that starts with a letter or digit and contains only ASCII letters, digits, '_', '.' "
    "and '-'"
)
_PATTERNS = {
    NAME: _A_NAME,
    STREAM: _A_NAME,
    TARGET: f"{_A_NAME}, or a link between agents, such as a -> b",
    TITLE: "one line of text without control characters",
}
"""Descriptions of regular expressions."""


_SEPARATOR = ",|--?>|=>|→"
"""What users write between the entries of a list that has no brackets."""

_NO_SPACE = "add a space after the colon"

# Pattern of the expected value, type and pattern of the given value, and the hint.
_MISTAKES: tuple[tuple[str, type | UnionType, str, str], ...] = (
    (".*", type(None), ".*", "set a value, or remove the key"),
    ("true or false", str, "(?i:y|yes|on)", "use true, because {} is a string in YAML 1.2"),
    ("true or false", str, "(?i:n|no|off)", "use false, because {} is a string in YAML 1.2"),
    (
        _NUMERIC,
        str,
        r"[-+]?[\d_.]+(?:e[-+]?\d+)?",
        "write the number without quotes or underscores",
    ),
    (
        _NUMERIC,
        str,
        r"[-+]?[1-9]\d{0,2}(,\d{3})+",
        "remove the thousands separators, and use a point for decimals",
    ),
    (_NUMERIC, str, r"\d+-\d+", "use a single value or, with --vary, a range such as 2..8"),
    (_NUMERIC, str, r"[-+]?\d+,\d+", "use a decimal point instead of a comma"),
    (
        _SECONDS,
        str,
        r"\d+(:\d+)+",
        (
            "use a duration such as 1h30m. To use a time of day such as 02:00, set the scenario's "
            "'start'"
        ),
    ),
    (
        f"{_SECONDS}|a mapping",
        str,
        r"\w+\(.*\)",
        "YAML has no function calls. Write f(x=1) as {{kind: f, x: 1}}",
    ),
    (_SECONDS, str, r".*\d.*", HOW_TO_WRITE_SECONDS),
    ("an integer", float, r".*\.0", "write it without .0"),
    ("a string", bool | int | float, ".*", "put it in quotes"),
    ("a list", str, f".+({_SEPARATOR})[^,]+", "write it as a list: [{entries}]"),
    ("a list", bool | int | float | str, ".*", "write it as a list: [{}]"),
    ("a list", dict, ".*", "begin each entry with a dash"),
    ("a mapping", list, ".*", "write `key: value` lines, without dashes"),
)
