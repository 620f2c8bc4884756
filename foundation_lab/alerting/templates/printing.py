"""Values as Go prints them, also with ``printf`` and its marks for mistakes.

Floats, whole numbers and texts are separate types in Go: ``%d`` of ``$value`` is a mistake.
"""

from __future__ import annotations

import math
import re
from typing import Any, Final, NamedTuple

_DIRECTIVE = re.compile(
    r"%(?P<flags>[-+ #0]*)(?P<width>\*|\d{0,6})(?:\.(?P<precision>\*|\d{0,6}))?"
    r"(?:\[(?P<index>\d{1,6})\])?(?P<verb>.?)",
    re.DOTALL,
)
_TYPES: Final = {bool: "bool", int: "int", float: "float64", str: "string"}
_ESCAPES: Final = dict(zip('\a\b\f\n\r\t\v"\\', 'abfnrtv"\\', strict=True))
_POSITIONAL: Final = range(-4, 6)
"""The decimal exponents with which ``%v`` and ``%g`` write a float without an exponent."""


class Struct(dict[str, Any]):
    """Named fields; unlike in a map, reading one that does not exist is an error."""


class QuerySample(NamedTuple):
    """A series in the result of ``query``; the fields have the names that templates use."""

    Labels: dict[str, str]
    Value: float


class _Format(NamedTuple):
    verb: str = "v"
    flags: str = ""
    width: int = 0
    precision: int | None = None


def text_of(value: Any) -> str:
    """Return a value as Go prints it.

    >>> text_of(0.1), text_of(5.0), text_of(1234567.8), text_of(float("inf"))
    ('0.1', '5', '1.2345678e+06', '+Inf')
    """
    return value if isinstance(value, str) else _printed(value, _Format())


def printf(layout: str, *values: Any) -> str:
    """Return values in a layout of Go's `fmt.Sprintf`.

    >>> printf("%.2f of %s", 0.256, "shop"), printf("%d%", 2.5)
    ('0.26 of shop', '%!d(float64=2.5)%!(NOVERB)')
    """
    position, indexed = 0, False

    def number(text: str | None) -> int | None:
        nonlocal position
        if text != "*":
            return None if text is None else int(text or 0)
        position += 1
        if type(values[position - 1]) is not int or not 0 <= values[position - 1] < 10**6:
            raise TypeError(f"printf: * in {layout!r} needs a small whole number")
        return int(values[position - 1])

    def directive(found: re.Match[str]) -> str:
        nonlocal position, indexed
        verb, width, precision = found["verb"], number(found["width"]), number(found["precision"])
        if verb in ("", "%"):
            return verb or "%!(NOVERB)"
        if found["index"]:
            indexed = True
            if not 1 <= int(found["index"]) <= len(values):
                return f"%!{verb}(BADINDEX)"
            position = int(found["index"]) - 1
        if position >= len(values):
            return f"%!{verb}(MISSING)"
        position += 1
        return _printed(values[position - 1], _Format(verb, found["flags"], width or 0, precision))

    text = _DIRECTIVE.sub(directive, layout)
    extra = ", ".join(f"{type_of(each)}={text_of(each)}" for each in values[position:])
    return f"{text}%!(EXTRA {extra})" if extra and not indexed else text


def type_of(value: Any) -> str:
    """Return the name of a value's type in Go."""
    return _TYPES.get(type(value), "map[string]string" if isinstance(value, dict) else "struct")


def _printed(value: Any, form: _Format) -> str:
    if form.verb == "T":
        return _padded(type_of(value), form)
    if isinstance(value, Struct | QuerySample | list):
        parts = value.values() if isinstance(value, Struct) else value
        inner = " ".join(_printed(each, form) for each in parts)
        return f"[{inner}]" if isinstance(value, list) else f"{{{inner}}}"
    if isinstance(value, dict):
        pairs = (f"{_printed(name, form)}:{_printed(value[name], form)}" for name in sorted(value))
        return f"map[{' '.join(pairs)}]"
    if form.verb == "v":
        text = _scalar(value, form._replace(flags=form.flags.replace("+", "")))
    else:
        text = _scalar(value, form)
    if text is None:
        return f"%!{form.verb}({type_of(value)}={_scalar(value, form._replace(verb='v'))})"
    return text


def _scalar(value: Any, form: _Format) -> str | None:
    """Return a single value; ``None`` if the verb does not suit its type."""
    if isinstance(value, bool):
        return _padded(str(value).lower(), form) if form.verb in "vt" else None
    if isinstance(value, int):
        return _whole(value, form)
    if isinstance(value, float):
        return _float(value, form)
    text = str(value)[: form.precision]
    if form.verb == "q" or (form.verb == "v" and "#" in form.flags):
        return _padded(_quoted(text, only_ascii="+" in form.flags), form)
    if form.verb in "xX":
        digits = text.encode().hex(" ") if " " in form.flags else text.encode().hex()
        digits = f"0x{digits}" if "#" in form.flags else digits
        return _padded(digits if form.verb == "x" else digits.upper(), form)
    return _padded(text, form) if form.verb in "vs" else None


def _whole(value: int, form: _Format) -> str | None:
    if form.verb == "c":
        return _padded(chr(value) if value >= 0 else "\ufffd", form)
    if form.verb not in "vdboxX":
        return None
    digits = format(abs(value), form.verb.replace("v", "d")).zfill(form.precision or 0)
    if "#" in form.flags:
        digits = {"b": "0b", "o": "0", "x": "0x", "X": "0X"}.get(form.verb, "") + digits
    return _signed(digits, form, negative=value < 0)


def _float(value: float, form: _Format) -> str | None:
    if form.verb not in "veEfFgG":
        return None
    if not math.isfinite(value):
        flags = form.flags.replace("0", "")
        flags += "+" if math.isinf(value) and " " not in flags else ""
        word = "NaN" if math.isnan(value) else "Inf"
        return _signed(word, form._replace(flags=flags), negative=value < 0)
    verb, size = form.verb.replace("v", "g"), abs(value)
    if verb in "gG" and form.precision is None:
        digits = _shortest(size) if verb == "g" else _shortest(size).upper()
    else:
        alternate = "#" if "#" in form.flags else ""
        digits = format(
            size, f"{alternate}.{6 if form.precision is None else form.precision}{verb}"
        )
    return _signed(digits, form, negative=math.copysign(1, value) < 0)


def _shortest(value: float) -> str:
    """Return a float from 0 with the fewest digits that identify it."""
    text = repr(float(value))
    if value and not 10.0**_POSITIONAL.start <= value < 10.0**_POSITIONAL.stop:
        digits = text.partition("e")[0].replace(".", "").strip("0")
        return f"{value:.{len(digits) - 1}e}"
    return text.removesuffix(".0")


def _signed(digits: str, form: _Format, *, negative: bool) -> str:
    sign = "-" if negative else next((each for each in "+ " if each in form.flags), "")
    if "0" in form.flags and "-" not in form.flags:
        digits = digits.zfill(form.width - len(sign))
    return _padded(sign + digits, form)


def _padded(text: str, form: _Format) -> str:
    if "-" in form.flags:
        return text.ljust(form.width)
    return text.rjust(form.width, "0" if "0" in form.flags else " ")


def _quoted(text: str, *, only_ascii: bool) -> str:
    def escaped(character: str) -> str:
        code = ord(character)
        if character in _ESCAPES:
            return f"\\{_ESCAPES[character]}"
        if character.isprintable() and (character.isascii() or not only_ascii):
            return character
        if character.isascii():
            return f"\\x{code:02x}"
        return f"\\u{code:04x}" if code < 2**16 else f"\\U{code:08x}"

    return f'"{"".join(map(escaped, text))}"'
