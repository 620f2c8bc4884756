"""Objects and lists in the cells of a table: JSON, pandas' Python text, or values of Parquet."""

from __future__ import annotations

import ast
import re
from contextlib import suppress
from typing import Any, Final

import msgspec

from foundation_lab.errors import ignoring_warnings

_STRING_OR_REPR: Final = re.compile(r"""("(?:[^"\\]|\\.)*+"?|'(?:[^'\\]|\\.)*+'?)|<[^<>]*>""")
"""Matches a quoted string (group 1), or a repr that is not valid Python: ``<Client at 0x7f>``."""


def read_object(cell: object) -> Any:
    """Return the dict or the list in a cell, or ``None``. Python's text is parsed, but never run.

    >>> read_object("{'id': UUID('7f'), 'stream': False, 'client': <Client>}"), read_object("a")
    ({'id': '7f', 'stream': False, 'client': None}, None)
    """
    if not isinstance(cell, str):
        return cell if isinstance(cell, dict | list) else None
    text = cell.strip()
    if not text.startswith(("{", "[")):
        return None
    has_plain_quotes = '"' not in text and "\\" not in text  # JSON is far quicker to decode
    with suppress(ValueError, RecursionError):
        return msgspec.json.decode(text.replace("'", '"') if has_plain_quotes else text)
    text = text.replace("}\n {", "}, {")  # numpy writes no commas
    text = _STRING_OR_REPR.sub(lambda found: found[1] or "None", text)
    unreadable = suppress(SyntaxError, ValueError, RecursionError, MemoryError)
    with unreadable, ignoring_warnings():  # they concern unknown escapes
        return _value_of(ast.parse(text, mode="eval").body)
    return None


def read_mapping(cell: object) -> dict[str, Any]:
    """Return the values in a cell by name; Parquet and Grafana store a list of keys and values.

    >>> read_mapping('[{"key": "pod", "value": "a"}]'), read_mapping(None)
    ({'pod': 'a'}, {})
    """
    found = read_object(cell) or {}
    if isinstance(found, list):
        pairs = (
            [each.get("key"), each.get("value")] if isinstance(each, dict) else each
            for each in found
        )
        found = {str(e[0]): e[1] for e in pairs if isinstance(e, list) and len(e) == 2}
    return {key: value for key, value in found.items() if value is not None}


def _value_of(node: ast.expr | None) -> Any:
    """Return the value of a literal, also within ``Decimal(...)``; ``None`` for anything else."""
    if isinstance(node, ast.Call) and len(node.args) == 1:
        node = node.args[0]
    match node:
        case ast.Constant(value=str() as text):
            return text.encode(errors="replace").decode()  # it may end in half an emoji
        case ast.Constant(value=int() | float() as number):
            return number
        case ast.UnaryOp(op=ast.USub(), operand=ast.Constant(value=int() | float() as number)):
            return -number
        case ast.Dict(keys=keys, values=values):
            return {str(_value_of(k)): _value_of(v) for k, v in zip(keys, values, strict=True)}
        case ast.List(elts=items) | ast.Tuple(elts=items):
            return [_value_of(each) for each in items]
    return None
