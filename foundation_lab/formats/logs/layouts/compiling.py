"""Compile the text of a format into a `LineFormat`.

A value may contain the text that follows it in the format, such as a space. So each format gives
three patterns, each for the lines that the one before has left:

1. `_PLAIN`: no value contains the character after it. Such a pattern decides at each character how
   to continue, and polars matches it several times as fast as others.
2. `_USUAL`: values may be lists, and those that are known to have spaces may have them.
3. `_ANY`: all texts may have spaces. Times, numbers and quotation marks still hold them in place.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping
from functools import partial
from itertools import groupby, pairwise
from typing import Final, NamedTuple

import polars as pl

from foundation_lab.formats.logs.layouts.haproxy_timers import IDLE, without_idle_time
from foundation_lab.formats.logs.layouts.variables import (
    BARE_QUERY,
    JOINT,
    NUMBER,
    PATTERN,
    REQUEST,
    SKIPPED,
    URL,
    WORD,
    WORDS,
    LineField,
    Piece,
    Syntax,
)
from foundation_lab.recording.texts.headers import MONTH_NUMBERS
from foundation_lab.tables.roles.dialects import Dialect

_PLAIN, _USUAL, _ANY = range(3)

ANY_PREFIX: Final = r"^(?:[-0-9:. TZ]+\t)?(?:[^\t]*? )??"
"""What syslog, Docker, Grafana and others write before a line."""
_SYSLOG: Final = r"^[^\[]*\[[0-9]+\]: "
START_OF_WORD: Final = r"(?:^|[^[:word:]./-])"
_URL: Final = "(?:[a-z]+://|/)[^ \t{}]*"


def _unchanged(rows: pl.DataFrame) -> pl.DataFrame:
    return rows


class LineFormat(NamedTuple):
    """The format of a log.

    Attributes:
        dialect: The meaning of the fields.
        patterns: Patterns whose groups are the fields. Later ones get the lines that are left.
        finish: Derives further fields.
        others: The pattern of the lines that belong to the format but are not calls.
        is_csv: Whether it is CSV without headings. Such rows could be those of any table, so the
            format applies only if the first line matches.
        time_is_open: Whether some servers log the start as ``time`` and others the end; see
            `start_or_end`.
        shortcuts: Faster patterns that are tried first, and match only lines that `patterns` match.
        further: The fields without a role. They are read only if they may become attributes.
        inputs: Those of `further` that are always read, because `finish` needs them.
        steps: The label and the pattern of each piece, which show where a line stops to fit.
        borrows_time: Whether the time is that before the message, or that of a collector.
        has_free_times: Whether the times may lack a year or a date, as those of applications do.
        height: The number of lines that the server writes for a call.
        prefilter: A short pattern for `re` that occurs in every line that `patterns` match. If a
            text lacks it, recognition need not compile them.
    """

    dialect: Dialect
    patterns: tuple[str, ...]
    finish: Callable[[pl.DataFrame], pl.DataFrame] = _unchanged
    others: str = "^#"
    is_csv: bool = False
    time_is_open: bool = False
    shortcuts: tuple[str, ...] = ()
    further: tuple[str, ...] = ()
    inputs: tuple[str, ...] = ()
    steps: tuple[tuple[str, str], ...] = ()
    borrows_time: bool = False
    has_free_times: bool = False
    height: int = 1
    prefilter: str = ""

    @property
    def is_searched(self) -> bool:
        """Whether it describes a part of some lines of an application, and not all lines whole."""
        return self.others == PATTERN.others

    def matches(self, lines: pl.Series) -> pl.Series:
        """Return which lines are calls in this format."""
        found = pl.any_horizontal(lines.str.contains(pattern) for pattern in self.patterns)
        return pl.select(found.fill_null(value=False)).to_series()

    def without(self, fields: Iterable[str]) -> LineFormat:
        """Return the format without columns for some fields."""
        groups = re.compile(rf"\(\?<(?:{'|'.join(fields)})>")
        return self._replace(
            patterns=tuple(groups.sub("(?:", each) for each in self.patterns),
            shortcuts=tuple(groups.sub("(?:", each) for each in self.shortcuts),
        )


def compile_format(text: str, syntax: Syntax, name: str) -> LineFormat:
    """Return the format for a text. A server's describes a whole line, a `PATTERN` any part."""
    lines = (line.strip(" \r") for line in text.split("\n"))  # as the lines of a log are read
    text = "\n".join(filter(None, lines))
    pieces = _name_once(syntax.split(text.removesuffix(SKIPPED)))
    pieces = [_cut_before_query(*pair) for pair in pairwise([*pieces, ""])]
    form = _assign_roles([each for each in pieces if isinstance(each, LineField)], name)
    plain, usual, loose = (_translate(pieces, syntax, level) for level in (_PLAIN, _USUAL, _ANY))
    labels = (each.name if isinstance(each, LineField) else repr(each) for each in pieces)
    steps = tuple(zip(labels, usual, strict=True))
    form = form._replace(steps=steps, height=text.count("\n") + 1, others=syntax.others)
    if syntax is PATTERN:
        patterns = (START_OF_WORD + "".join(each) for each in (plain, usual, loose))
        return form._replace(patterns=tuple(patterns), has_free_times=True)
    end = "" if text.endswith(SKIPPED) else "$"
    return form._replace(
        shortcuts=tuple(prefix + "".join(plain) + end for prefix in ("^", _SYSLOG)),
        patterns=tuple(ANY_PREFIX + "".join(each) + end for each in (usual, loose)),
    )


def compile_keys(texts: Mapping[str, str], syntax: Syntax, name: str) -> LineFormat:
    """Return the format of JSON objects whose keys have these formats, and come in any order."""
    seen: set[str] = set()
    patterns, variables = [], []
    for key, text in texts.items():
        pieces = _name_once(['"', *syntax.split(text), '"'], seen)
        variables += [each for each in pieces if isinstance(each, LineField)]
        value = "".join(_translate(pieces, syntax, _USUAL))[1:-1]
        patterns.append(rf'"{_escape(key)}"\s*:\s*"?{value}"?\s*[,}}]')  # numbers have no quotes
    form = _assign_roles(variables, name)
    any_key = "|".join(map(_escape, texts))
    return form._replace(
        patterns=(rf'{ANY_PREFIX}(?<object>\{{\s*"(?:{any_key})".*\}})$',),
        finish=partial(_extract_keys, tuple(patterns), form.finish),
    )


def compile_expression(pattern: str, name: str) -> LineFormat:
    """Return the format for a regular expression whose groups are named as a `PATTERN`'s fields."""
    pattern = pattern.replace("(?P<", "(?<")
    groups = pl.Series([""]).str.extract_groups(pattern).struct.fields
    fields = compile_format(" ".join(f"{{{group}}}" for group in groups), PATTERN, name)
    return fields._replace(patterns=(pattern,), steps=())


# -- Patterns --------------------------------------------------------------------------------------


def _name_once(pieces: Iterable[Piece], seen: set[str] | None = None) -> list[Piece]:
    """Return pieces with adjacent texts joined, and without the names of repeated variables."""
    seen = set() if seen is None else seen
    result: list[Piece] = []
    for is_text, run in groupby(filter(None, pieces), lambda each: isinstance(each, str)):
        if is_text:
            result.append("".join(map(str, run)))
            continue
        for variable in (each for each in run if isinstance(each, LineField)):
            name = re.sub("^(?=[0-9])", "_", variable.name)  # nginx's captures, such as $1
            is_repeated = name in seen
            seen.add(name)
            result.append(variable._replace(name="" if is_repeated else name))
    return result


def _cut_before_query(piece: Piece, following: Piece) -> Piece:
    """Return a piece; a path that runs into its query ends before the first value of that."""
    if isinstance(piece, str) or piece.pattern != URL or following != BARE_QUERY:
        return piece
    remark = "the format has no ? before the query, so its first key is a part of the operation"
    return piece._replace(pattern='[^ \t"=]*', remark=remark)


def _translate(pieces: list[Piece], syntax: Syntax, level: int) -> list[str]:
    """Return the pattern of each piece."""
    patterns, is_quoted = [], False
    for piece, following in zip(pieces, [*pieces[1:], None], strict=True):
        if isinstance(piece, str):
            is_quoted ^= piece.count('"') % 2 == 1
            patterns.append(_translate_text(piece, syntax, level))
        else:
            value = _translate_value(piece, following, syntax, level, is_quoted=is_quoted)
            patterns.append(f"(?<{piece.name}>{value})" if piece.name else f"(?:{value})")
    return patterns


def _translate_text(text: str, syntax: Syntax, level: int) -> str:
    if syntax is PATTERN:  # applications align their columns
        return re.sub(" +", r"\\s+", _escape(text))
    if level == _PLAIN:
        return _escape(text)
    # A line loses the spaces beside an empty first or last value.
    return re.sub(r"^[ \t]+|[ \t]+\Z", r"(?:\g<0>|^|$)", _escape(text))


def _translate_value(
    variable: LineField, following: Piece | None, syntax: Syntax, level: int, *, is_quoted: bool
) -> str:
    kind, border = variable.pattern, _first_character(following)
    is_last_of_pattern = following is None and syntax is PATTERN  # nothing marks its end
    is_escaped = is_quoted and syntax.escapes
    if kind not in {WORD, WORDS, REQUEST, URL, SKIPPED}:
        pattern = kind if level == _PLAIN else variable.rare or kind
    elif is_last_of_pattern:
        pattern = {WORDS: ".*", REQUEST: r"[A-Z]+ \S+"}.get(kind, r"\S+")
    elif level == _PLAIN:
        pattern = _translate_plain_text(kind, border, syntax, is_quoted=is_quoted)
    elif kind == REQUEST and not is_escaped:  # a client may send anything, such as a handshake
        garbage = '[^"]*' if is_quoted else r"[- ]*?|\\x.*?"
        pattern = f"[A-Z]+ .*? HTTP/[0-9.]+|{garbage}"
    elif level == _USUAL and kind == URL:
        pattern = _URL.format('"' * is_quoted) + "|[-*]?" * bool(border)
    elif level == _USUAL and kind == WORD:
        word = r'(?:[^"\\]|\\.)*' if border == '"' else r"[^ \t]*?"
        pattern = f"{word}(?:{JOINT}{word})*?"
    else:
        pattern = r'(?:[^"\\\n]|\\.)*?' if is_escaped and kind != SKIPPED else ".*?"
    return pattern


def _translate_plain_text(kind: str, border: str, syntax: Syntax, *, is_quoted: bool) -> str:
    """Return the pattern of a text that ends at the first `border`."""
    excluded = _escape(border) + '"' * is_quoted
    if kind == URL and (is_quoted or border != '"'):
        return _URL.format(excluded)
    if border == '"':
        return r'[^"\\]*' if kind != SKIPPED else '[^"]*'
    if kind == WORD:
        repetition = "+" if syntax is PATTERN else "*"
        return rf"[^ \t{excluded}]{repetition}{'' if border else '?'}"
    if kind != SKIPPED and border not in {"", " "}:
        return f"[^{excluded}]*"
    return {REQUEST: "[A-Z]+ [^ ]+ HTTP/[0-9.]+", WORDS: '[^"]*?'}.get(kind, ".*?")


def _first_character(piece: Piece | None) -> str:
    """Return the character that ends the value before a piece; none if that is a variable."""
    if piece is None:
        return " "
    text = piece if isinstance(piece, str) else '"' * piece.pattern.startswith('"')
    return text[:1]


def _escape(text: str) -> str:
    """Return the pattern of a text; `re.escape` also escapes characters that polars refuses."""
    return re.sub(r"[\\.+*?()|\[\]{}^$#&~-]", r"\\\g<0>", text)


# -- Roles -----------------------------------------------------------------------------------------


def _assign_roles(variables: list[LineField], name: str) -> LineFormat:
    """Return a format without patterns, in which the best variable of each role has that role."""
    variables, computed, inputs = without_idle_time(variables)
    named = sorted((each for each in variables if each.name), key=lambda each: each.rank)
    parts = [each for each in named if each.role in {"start", "time"} and each.unit]
    best: dict[str, LineField] = {}
    for variable in named:
        if variable.role and variable not in parts:
            best.setdefault(variable.role, variable)
    derived = dict(computed)
    for role in ("start", "time"):
        own = {each.unit: pl.col(each.name) for each in parts if each.role == role}
        if (joined := _join_time(own, best.get(role))) is not None:
            derived[role] = joined
            inputs += tuple(joined.meta.root_names())
            remark = next(each.remark for each in parts if each.role == role)
            best[role] = LineField(
                role, role=role, rank=0 if "fraction" in own else 1, remark=remark
            )
    if best.keys() >= {"start", "time", "duration"}:  # two of them are enough
        del best[max(("duration", "time", "start"), key=lambda role: best[role].rank)]
    if "operation" in best and best["operation"].name == "request":  # it includes the method
        best.pop("method", None)
    columns = {role: each.name for role, each in best.items()}
    unit = best["duration"].unit if "duration" in best else ""
    if unit:  # the user may choose another one, and then needs no unit
        alike = (each.name for each in named if each.role == "duration" and each.unit == unit)
        columns["duration"] = "|".join(alike)
    dialect = Dialect(
        name,
        columns=" ".join(f"{role}={heading}" for role, heading in columns.items()),
        unit=unit or None,
        remark="; ".join(each.remark for each in best.values() if each.remark),
        idle=IDLE if IDLE in computed else "",
        parts=" ".join(computed),
    )
    lists = tuple(each for each in named if each.role and JOINT in each.rare)
    unused = tuple(each.name for each in parts)
    read = {*unused, *(each.name for each in best.values())}
    has_time = not best.keys().isdisjoint(("start", "time"))
    return LineFormat(
        dialect,
        patterns=(),
        finish=partial(_derive_columns, derived, unused, lists),
        further=tuple(each.name for each in named if each.name not in read),
        inputs=inputs,
        borrows_time=not has_time,
        has_free_times=not has_time or bool(parts and "year" not in {each.unit for each in parts}),
    )


def _join_time(parts: Mapping[str, pl.Expr], whole: LineField | None) -> pl.Expr | None:
    """Return a time from its parts; ``None`` if a variable with the whole time is as exact."""
    fraction = [pl.lit("."), parts["fraction"]] if "fraction" in parts else []
    if whole is not None:
        if whole.rank <= 0 or not fraction:
            return None
        halves = pl.col(whole.name).str.extract_groups(r"^(.*:[0-9]{2}:[0-9]{2}|[0-9]+)(.*)")
        return pl.concat_str(halves.struct[0], *fraction, halves.struct[1])
    if not parts.keys() >= {"hour", "minute", "second"}:
        return None
    texts = {name: part.str.strip_chars().str.zfill(2) for name, part in parts.items()}
    if "year" in parts:
        texts["year"] = parts["year"].str.replace("^(..)$", "20${1}")
    if "month" in parts:
        texts["month"] = parts["month"].str.head(3).replace(MONTH_NUMBERS)
    date = [texts[name] for name in ("year", "month", "day") if name in texts]
    clock = pl.concat_str(texts["hour"], texts["minute"], texts["second"], separator=":")
    words = [pl.concat_str(date, separator="-")] if date else []
    words += [pl.concat_str(clock, *fraction)]
    words += [parts[name] for name in ("half", "zone") if name in parts]
    return pl.concat_str(words, separator=" ")


def _derive_columns(
    columns: Mapping[str, pl.Expr],
    parts: tuple[str, ...],
    lists: tuple[LineField, ...],
    rows: pl.DataFrame,
) -> pl.DataFrame:
    rows = rows.with_columns(**columns).drop(parts)
    for variable in (each for each in lists if each.name in rows):
        if variable.role == "duration":
            rows = add_up_attempts(variable.name, rows)
        else:  # the client got the status of the last attempt
            rows = rows.with_columns(pl.col(variable.name).str.extract("([^ ]*)$"))
    return rows


def add_up_attempts(name: str, rows: pl.DataFrame) -> pl.DataFrame:
    """Replace each list in a column by its sum: the attempts of nginx follow each other."""
    lists = rows[name].str.contains("[0-9].* | .*[0-9]").arg_true()
    if lists.is_empty():
        return rows
    numbers = rows[name].gather(lists).str.extract_all(NUMBER).cast(pl.List(pl.Float64))
    sums = [f"{each:.6f}" for each in numbers.list.sum()]
    return rows.with_columns(rows[name].clone().scatter(lists, sums))


def _extract_keys(
    patterns: tuple[str, ...], finish: Callable[[pl.DataFrame], pl.DataFrame], rows: pl.DataFrame
) -> pl.DataFrame:
    objects = rows["object"]
    for pattern in (each for each in patterns if "(?<" in each):
        rows = rows.hstack(objects.str.extract_groups(pattern).struct.unnest())
    return finish(rows.drop("object").with_columns(pl.col(pl.String).replace("null", None)))
