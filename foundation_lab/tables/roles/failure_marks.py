"""Finds the rows that the columns of a table mark as failed, and writes that condition as code.

Nothing here changes a count. Cautions show the condition, for the user to paste.
Both the name and the values of a column must fit: ``timeout=True`` is a mark, whereas
``timeout=30``, ``rows=500`` and ``status="pending"`` are not.
"""

from __future__ import annotations

import re
from http import HTTPStatus
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import polars as pl

from foundation_lab._interface.literals import literal
from foundation_lab.tables.headings import words
from foundation_lab.tables.roles import statuses
from foundation_lab.tables.roles.columns import letters

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping, Sequence

SERVER_ERROR: Final = 500

FLAG: Final = "flag"
"""The role of a field that is named after a failure, such as ``timed_out`` or ``is_rejected``."""

OTHER_STATUS: Final = "other status"
"""The role of a field such as ``upstream_status``, which counts only if there is no usual one."""

ROLE_OF_NAME: Final = {
    prefix + letters(word): FLAG
    for word in filter(statuses.means_failure, statuses.TEXTS)
    for prefix in ("", "is", "has", "was")
} | {
    letters(name): role
    for fields in (statuses.FIELDS, statuses.SUGGESTIVE_FIELDS)
    for role, names in fields.items()
    for name in names
}
"""The role of a field by the `letters` of its name."""

_VAGUE_NAMES: Final = statuses.SUGGESTIVE_FIELDS["outcome"]
_VERDICTS: Final = ("success", "ok")
_STATUSES: Final = ("outcome", "grpc", OTHER_STATUS)
_ERRORS: Final = ("failure", "error")
_BY_RELIABILITY: Final = (*_VERDICTS, *_STATUSES, FLAG, *_ERRORS)


class FailureMark(NamedTuple):
    """What one column says about failures.

    Attributes:
        values: Its distinct values, including null, under its name.
        role: A key of `statuses.FIELDS`, `FLAG` or `OTHER_STATUS`.
        bad: The values that mean failure. ``None`` is among them if a missing value does.
    """

    values: pl.Series
    role: str
    bad: frozenset[Any]

    @property
    def name(self) -> str:
        """The name of the column."""
        return self.values.name

    @property
    def is_status(self) -> bool:
        """Whether the column has statuses, rather than truth values or errors."""
        return self.role in _STATUSES

    @property
    def states_successes(self) -> bool:
        """Whether a success has a value too, so that a missing one says nothing."""
        return self.is_status or self.role in _VERDICTS

    def of(self, rows: pl.DataFrame) -> pl.Series:
        """Return which rows are marked as failed."""
        bad = pl.Series(list(self.bad), dtype=self.values.dtype)
        column = _plain(rows[self.name]).cast(bad.dtype, strict=False)
        return column.is_in(bad.implode(), nulls_equal=True)


def role_of(name: str) -> str | None:
    """Return the role that a field may have, judging by its name."""
    name = _own_name(name)
    return ROLE_OF_NAME.get(
        name, OTHER_STATUS if re.fullmatch(statuses.STATUS_HEADING, name) else None
    )


def marks_in(columns: Iterable[pl.Series]) -> list[FailureMark]:
    """Return the columns that say how work ended, the most reliable first.

    Args:
        columns: The columns of a table, or only their distinct values.

    Examples:
        >>> log = pl.DataFrame({"status": [200, 404, 503], "rows": [200, 500, 500]})
        >>> condition_of(marks_in(log))
        'pl.col("status") >= 500'
    """
    marks = []
    for column in columns:
        role = role_of(column.name)
        if role is None or column.dtype.is_nested() or column.dtype in (pl.Object, pl.Binary):
            continue
        values = _plain(column).unique().sort()
        if (bad := _failures_among(values, role)) is not None:
            marks.append(FailureMark(values, role, frozenset(bad)))
    marks.sort(key=lambda mark: _BY_RELIABILITY.index(mark.role))
    return list(_without_overruled(marks))


def needed_for(marks: Iterable[FailureMark], rows: pl.DataFrame) -> tuple[list[FailureMark], int]:
    """Return the marks that each find further failures among some rows, and the total found."""
    needed, unmarked = [], rows
    for mark in marks:
        if (is_marked := mark.of(unmarked)).any():
            needed.append(mark)
            unmarked = unmarked.filter(~is_marked)
    return needed, len(rows) - len(unmarked)


def condition_of(marks: Sequence[FailureMark]) -> str:
    """Return a polars expression for the marked rows, as code."""
    return any_of([term for mark in marks for term in _terms(mark)])


def any_of(terms: Sequence[str]) -> str:
    """Return the code for a union of conditions."""
    return terms[0] if len(terms) == 1 else " | ".join(f"({term})" for term in terms)


# -- Reading the values ----------------------------------------------------------------------------


def _own_name(name: str) -> str:
    """Return the `letters` of a field, without the prefix that avoids a clash with our columns."""
    return letters(name.removeprefix("event.").removeprefix("attributes."))


def _plain(column: pl.Series) -> pl.Series:
    if column.dtype.is_float():
        return column.fill_nan(None)
    is_plain = column.dtype.is_integer() or column.dtype == pl.Boolean
    return column if is_plain else column.cast(pl.String)


def _failures_among(values: pl.Series, role: str) -> set[Any] | None:
    """Return the values that mean failure, or ``None`` if they do not fit the role."""
    texts = {each: str(each).strip().removesuffix(".0") for each in values.drop_nulls()}
    if role in _STATUSES:
        verdicts = _of_statuses(texts, _own_name(values.name), role)
    else:
        texts = {value: text.lower() for value, text in texts.items()}
        are_truths = statuses.BOOLEANS.keys() >= {*texts.values()}
        are_numbers = values.dtype.is_numeric() or statuses.are_measurements(texts.values())
        if not are_truths and (are_numbers or role == FLAG):
            return None  # a count, a measurement or a setting
        if _own_name(values.name) == "timeout" and "1" in texts.values():
            return None  # one second
        if role not in _VERDICTS:
            return {value for value, text in texts.items() if text not in statuses.NO_ERROR}
        verdicts = {value: statuses.SUCCESS.get(text) for value, text in texts.items()}
    return _failures_by(verdicts, values, role)


def _failures_by(
    verdicts: Mapping[Any, bool | None], values: pl.Series, role: str
) -> set[Any] | None:
    """Return the known failures, and the unknown or missing values that count as such."""
    if all(verdict is None for verdict in verdicts.values()):
        return None
    bad = {value for value, verdict in verdicts.items() if verdict is False}
    if _own_name(values.name) in _VAGUE_NAMES:  # only a known word counts: ``OK`` is also a state
        return bad if bad or None not in verdicts.values() else None
    if not any(verdicts.values()):  # an unknown or missing value may then be the success
        return bad
    # Beside ``ok``, an unknown status such as ``crashed`` is a failure, as it is in an import.
    # Beside ``completed``, it is more likely a stage such as ``pending``.
    texts = {str(value).strip().lower() for value in verdicts}
    is_verdict = role == "outcome" and bool({"ok", "success"} & texts)
    if is_verdict or _own_name(values.name) == "outcome":
        bad |= {value for value, verdict in verdicts.items() if verdict is None}
    return bad | {None} if values.has_nulls() else bad


def _of_statuses(texts: Mapping[Any, str], name: str, role: str) -> dict[Any, bool | None]:
    """Return whether each status is a success; nothing if the values are not statuses."""
    codes = [
        int(http[1]) for text in texts.values() if (http := statuses.HTTP_STATUS.fullmatch(text))
    ]
    if codes:
        # Area codes and computed results have three digits too, but few of them are in use in HTTP.
        is_vague = role == OTHER_STATUS or name in _VAGUE_NAMES
        is_http = HTTPStatus.OK in codes and {*codes} <= {*HTTPStatus, *statuses.HTTP}
        is_result = name in _VAGUE_NAMES and len(codes) < len(texts)
        if is_vague and (is_result or not is_http):
            return {}
        # Beside HTTP statuses, a value such as 0 or ``ECONNRESET`` means that no response arrived.
        return {value: bool(_is_success(text, role)) for value, text in texts.items()}
    if role == "grpc" or statuses.describe_endings(texts.values()):
        return {value: _is_success(text, role) for value, text in texts.items()}
    if name == "outcome":  # 0 may mean success or no response
        words = {value: text for value, text in texts.items() if not text.isdecimal()}
        return {value: statuses.BOOLEANS.get(text.lower()) for value, text in words.items()}
    return {}


def _is_success(status: str, role: str) -> bool | None:
    if http := statuses.HTTP_STATUS.fullmatch(status):
        return int(http[1]) < SERVER_ERROR and int(http[1]) not in statuses.HTTP
    if outcome := statuses.of_word(status):
        return outcome == "ok"
    may_be_grpc = role == "grpc" or not (status.isdecimal() or status.lower() == "unknown")
    if (
        may_be_grpc
        and (code := statuses.grpc_code(status.rpartition(".")[2].strip('"'))) is not None
    ):
        return code == 0 or statuses.is_client_error(code)
    # A name such as ``db_error`` or ``ReadTimeout`` ends in the word for its outcome.
    parts = words(status) if status.isidentifier() else []
    is_negated = not {"no", "not"}.isdisjoint(parts[-2:])
    return is_negated if parts and statuses.means_failure(parts[-1]) else None


def _without_overruled(marks: Sequence[FailureMark]) -> Iterator[FailureMark]:
    """Apply the precedence of an import to marks that are sorted by reliability."""
    has_verdicts = any(mark.role == "success" and not mark.values.has_nulls() for mark in marks)
    deciding = [
        mark
        for place, mark in enumerate(marks)
        if not (has_verdicts and mark.role not in {"success", FLAG})  # a test may expect a 503
        and not (place and mark.role == OTHER_STATUS)
    ]
    # A missing status means that no response arrived, unless another column can tell.
    is_alone = sum(mark.role in {*_VERDICTS, *_STATUSES} for mark in deciding) == 1
    for mark in deciding:
        is_required = mark.role in {"outcome", "grpc"} and is_alone
        yield mark if is_required else mark._replace(bad=mark.bad - {None})


# -- Writing the condition -------------------------------------------------------------------------


def _terms(mark: FailureMark) -> list[str]:
    """Return simple conditions whose union is true in the marked rows, and false in all others."""
    values, column = mark.values, f"pl.col({literal(mark.name)})"
    if values.dtype == pl.Boolean:
        return [_of_truth_values(mark, column)]
    good = [value for value in values.drop_nulls() if value not in mark.bad]
    bad = [value for value in values.drop_nulls() if value in mark.bad]
    gaps = [f"{column}.is_null()"] if None in mark.bad else []
    has_good_gaps = values.has_nulls() and not gaps
    if mark.is_status and values.dtype.is_numeric():
        if mark.role != "grpc" and max(good, default=0) < SERVER_ERROR:
            filled = f"{column}.fill_null(0)"
            below = [value for value in bad if value < SERVER_ERROR]
            above = f"{filled if has_good_gaps else column} >= {SERVER_ERROR}"
            return [above, *[_is_in(values, below)] * bool(below), *gaps]
    elif mark.role == FLAG and bad:
        return [_is_in(values, bad)]
    elif mark.is_status and not all(_is_success(value, mark.role) for value in good):
        return [_is_in(values, bad), *gaps]  # free text may hold a secret, so list the known words
    elif mark.is_status and not good and all(map(statuses.means_failure, bad)):
        return [_is_in(values, bad), *gaps]  # a later run may have successes
    present = f"{column}.is_not_null()"
    return [f"{present} & " * has_good_gaps + f"~{_is_in(values, good)}" if good else present]


def _is_in(values: pl.Series, some: list[Any]) -> str:
    dtype, nulls = values.dtype, ", nulls_equal=True" * values.has_nulls()
    cast = "cast(float)." * dtype.is_float() if dtype.is_numeric() else "cast(str)."
    return f"pl.col({literal(values.name)}).{cast}is_in({literal(some)}{nulls})"


def _of_truth_values(mark: FailureMark, column: str) -> str:
    failure = mark.role in {FLAG, *_ERRORS}
    if not mark.values.has_nulls():
        return column if failure else f"~{column}"
    if None in mark.bad:
        return f"{column}.ne_missing({not failure})"
    return f"{column}.eq_missing({failure})"
