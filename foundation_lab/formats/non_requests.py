"""The lines and spans that are not finished requests. No reader gives their durations to a call.

| What was logged | Example | It becomes |
|---|---|---|
| An upgraded connection, when it closes | Status 101, or a ``CONNECT`` with 200 | `UPGRADED` |
| A watch of Kubernetes, when it closes | The verb ``watch`` with 200 | `UPGRADED` |
| A TCP connection among requests | HAProxy's ``mode tcp``, Envoy's ``"- - -" 0`` | `TCP` |
| A request that was still in flight | A pending run of LangSmith | `IN_FLIGHT` |
| A connection on which no request arrived | Apache's ``"-" 408`` | Only a count in the notes |
| A lower bound for the duration | HAProxy's ``+10`` | A call without a duration |

Connections are streams of their own, with an outcome and a `lifetime` but no latency. Requests in
flight are missing data, so they give bounds; see `recording.missing_data`. Both stay the parents of
the spans inside them, which would otherwise pass for requests.

A load test times the handshake itself, so all its rows are requests. In a log of nothing but TCP
connections there is nothing to confuse them with, and each is a call.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.formats.schema import CALL
from foundation_lab.recording.work.checks import TCP, UPGRADED
from foundation_lab.tables.agreement import agreed
from foundation_lab.tables.roles.columns import HEADINGS, find, letters
from foundation_lab.tables.roles.statuses import HTTP_STATUS, PENDING, SWITCHING_PROTOCOLS, as_word

if TYPE_CHECKING:
    from collections.abc import Mapping

    from foundation_lab.formats.options import Options
    from foundation_lab.tables.roles.dialects import Dialect
    from foundation_lab.tables.table import Table

IN_FLIGHT: Final = "unfinished_calls"
EVENTS: Final = (UPGRADED, TCP, IN_FLIGHT)

UNUSED: Final = "connections without a request, left out"
INTERIM: Final = "lines on requests that had not yet ended, left out"
LEFT_OUT: Final = (UNUSED, INTERIM)
"""The notes that count such lines, and their marks among the results of `events_of`."""

FAILED_HANDSHAKE: Final = r"[0-9]\] [^ /]+/[^ ]+: [A-Z]"
"""HAProxy's line for a connection that ended before it could carry a request, as in TLS."""

OF_TCP: Final = "Tcp"
"""How the `log_type` of a line about a TCP connection begins."""

_OF_UNUSED: Final = (400, 408)
"""The statuses for a client that left, and for one that sent nothing until the server gave up."""

_NO_REQUEST: Final = r"^(?:[- ]*(?:HTTP/[0-9.]+)?|<BADREQ>.*|(?:- )?[a-z]+://[^/]*:[0-9]+-(?: -)?)$"
"""What servers write in place of a request. AWS appends the dash to its own address."""

_SQUID_WITHOUT_REQUEST: Final = "^error:(?:transaction-end-before-headers|accept-client-connection)"
_AWAITING_REQUEST: Final = "^[cC]R"
"""HAProxy's states for a client that timed out or left before its request had arrived."""

_BEFORE_END: Final = "(?:Start|Periodic|Ready|Connected|Established)$"
"""The types of the lines that Envoy can write before the one for the end."""


def events_of(
    table: Table, found: Mapping[str, str], dialect: Dialect, options: Options
) -> pl.Series:
    """Return `CALL`, or one of `EVENTS` or `LEFT_OUT`, for each row.

    `found` has the headings by role, and as `status` that of HTTP statuses beside the outcomes.
    """
    every = pl.repeat(CALL, len(table.frame), eager=True)
    columns = _deciding_columns(table, found, dialect)
    if dialect.side == "client" or columns.is_empty():
        return every
    is_suspect = _are_suspects(columns, dialect)
    events = every.clear()
    if is_suspect.any():
        events = _judged(columns.filter(is_suspect), found, dialect, options)
    has_requests = not is_suspect.all() or not events.is_in((TCP, UNUSED)).all()
    if not agreed("has requests", has_requests, any):
        events = events.replace(TCP, CALL)
    return every if (events == CALL).all() else every.scatter(is_suspect.arg_true(), events)


def with_upgraded_spans(events: pl.Series, attributes: pl.Series) -> pl.Series:
    """Return the events of a table's spans, given the JSON of their deciding attributes."""
    is_upgraded = attributes.str.contains(f'status_code":"?{SWITCHING_PROTOCOLS}\\b')
    return events.set(is_upgraded.fill_null(value=False), UPGRADED)


def are_lower_bounds(durations: pl.Series) -> pl.Series:
    """Return which durations HAProxy logged before the response ended, with ``option logasap``.

    >>> are_lower_bounds(pl.Series(["10", "+10", None])).to_list()
    [False, True, False]
    """
    if durations.dtype != pl.String:
        return pl.zeros(len(durations), pl.Boolean, eager=True)
    has_plus = durations.str.starts_with("+").fill_null(value=False)
    return has_plus & durations.str.contains(r"^\+[0-9]+$") if has_plus.any() else has_plus


def without_latency(rows: pl.DataFrame) -> pl.DataFrame:
    """Return rows of an import in which those of `EVENTS` have only one time.

    A connection is dated by its end. It may have opened days before the log began, and would
    stretch the recording to then. A call in flight is dated by its start.
    """
    event, start, end = pl.col("event"), pl.col("start"), pl.col("end")
    return rows.with_columns(
        start=pl.when(~event.is_in(EVENTS)).then(start),
        end=pl.when(event == IN_FLIGHT).then(start.fill_null(end)).otherwise(end),
        lifetime=pl.when(event.is_in((UPGRADED, TCP))).then((end - start) / 1e9),
    )


def without_outdated(rows: pl.DataFrame) -> pl.DataFrame:
    """Return rows of an import without the repeated calls in flight, and those that have ended."""
    ids = [name for name in ("correlation_id", "span") if name in rows]
    is_in_flight = rows["event"] == IN_FLIGHT
    if "correlation_id" not in ids or not is_in_flight.any():
        return rows
    has_ended = pl.col("event").is_in((CALL, UPGRADED, TCP)).any().over(ids)
    is_repeated = ~pl.struct("event", *ids).is_first_distinct()
    has_id = pl.col("correlation_id").is_not_null()
    return rows.filter(~(is_in_flight & has_id & (has_ended | is_repeated)))


# -- Private ---------------------------------------------------------------------------------------


def _deciding_columns(table: Table, found: Mapping[str, str], dialect: Dialect) -> pl.DataFrame:
    """Return the columns that tell the kinds of lines apart, as far as the table has them."""
    roles = ("outcome", "status", "operation", "method", "termination", "upgrade", "log_type")
    headings = {role: found.get(role) for role in (*roles, "correlation_id")}
    headings["method"] = found.get("method") or find(table.headings, HEADINGS["method"])
    headings["protocol"] = find(table.headings, dialect.roles().get("protocol", ()))
    columns = {
        role: table.column(heading, role)
        for role, heading in headings.items()
        if heading and (role in found or table.headings.count(heading) == 1)
    }
    plain = {
        role: column
        for role, column in columns.items()
        if not (column.dtype.is_nested() or column.dtype in (pl.Object, pl.Binary))
    }
    return pl.DataFrame(plain)


def _are_suspects(columns: pl.DataFrame, dialect: Dialect) -> pl.Series:
    """Return which rows need a closer look. That takes a pass over only two columns."""
    is_suspect = pl.zeros(len(columns), pl.Boolean, eager=True)
    for statuses in (columns[role] for role in ("outcome", "status") if role in columns):
        distinct = statuses.unique().drop_nulls()
        unusual = distinct.filter(pl.Series(map(_is_unusual, distinct), dtype=pl.Boolean))
        is_suspect |= statuses.is_in(unusual.implode()).fill_null(value=True)
    for role in ("method", "operation"):
        if columns.schema.get(role) in (pl.String, pl.Categorical, pl.Enum):
            is_suspect |= columns[role].cast(pl.String).str.starts_with(dialect.connects)
            break
    if "log_type" in columns:
        is_suspect |= columns["log_type"].cast(pl.String).str.contains(f"{_BEFORE_END}|^{OF_TCP}")
    if "termination" in columns and "outcome" not in columns:
        is_suspect |= columns["termination"].cast(pl.String).str.contains(_AWAITING_REQUEST)
    return is_suspect.fill_null(value=False)


def _is_unusual(status: object) -> bool:
    text = str(status).strip()
    return _code_of(text) in (0, SWITCHING_PROTOCOLS, *_OF_UNUSED) or as_word(text) in PENDING


def _code_of(status: str) -> int | None:
    """Return the HTTP status in a text, 0 if it says that there is none, and else ``None``."""
    if http := HTTP_STATUS.fullmatch(status):
        return int(http[1])
    return 0 if re.fullmatch(r"(?:-1?|0*)(?:\.0)?|(?i:nan)", status) else None


def _judged(
    lines: pl.DataFrame, found: Mapping[str, str], dialect: Dialect, options: Options
) -> pl.Series:
    """Return the result of `events_of` for some of the `_deciding_columns`."""

    def text(role: str) -> pl.Series:
        if role not in lines:
            return pl.repeat("", len(lines), eager=True)
        return lines[role].cast(pl.String).fill_null("").str.strip_chars()

    outcome, request, method, state = map(text, ("outcome", "operation", "method", "termination"))
    status = text("status") if "status" in lines else outcome
    statuses = status.unique()
    code = status.replace_strict(statuses, list(map(_code_of, statuses)), return_dtype=pl.Int64)
    is_zero = status.str.contains(r"^0+(?:\.0)?$")
    pending = [each for each in outcome.unique() if as_word(each) in PENDING]
    is_pending = outcome.is_in(pending) & (options.unknown_outcome is None)
    is_interim = text("log_type").str.contains(_BEFORE_END)
    has_id = ~text("correlation_id").is_in(("", "-"))  # only then can its last line be found

    def has_method(name: str) -> pl.Series:
        return (method == name) | request.str.starts_with(f"{name} ")

    is_connect = has_method(dialect.connects)
    # Go's servers lose sight of a connection once it is upgraded, and log no status. Caddy still
    # has the header of the response. Traefik has none. It logs 499 if the client left, but some
    # versions have 0 for an aborted body too, so only a request that allows an upgrade counts.
    may_upgrade = has_method("GET") & ~(request + text("protocol")).str.contains("HTTP/[23]")
    is_hijacked = is_zero & ((text("upgrade") != "") | (may_upgrade & dialect.logs_upgrades_as_0))
    is_upgraded = (code == SWITCHING_PROTOCOLS) | (is_connect & code.is_between(200, 299))

    lacks_request = request.str.contains(_NO_REQUEST) & method.is_in(("", "-", "<BADREQ>"))
    # A route is also missing if none matched, so only an empty request line or path counts.
    has_paths = re.search("(?:request|path|ur[il])$", letters(found.get("operation", "")))
    is_unanswered = lacks_request & code.is_in(_OF_UNUSED) & (has_paths is not None)
    is_unused = (is_unanswered & (state == "")) | request.str.contains(_SQUID_WITHOUT_REQUEST)
    is_unused |= lacks_request & state.str.contains(_AWAITING_REQUEST)

    # Envoy has the status 0 for TCP, but also if an HTTP connection ends before the headers.
    is_of_envoy = is_zero & lacks_request & ("flags" in found and "operation" in found)
    names_protocol = request.str.contains("^- -$|HTTP/")
    is_of_haproxy = lacks_request & (state != "") & status.is_in(("", "-"))
    is_tcp = is_of_envoy | is_of_haproxy | text("log_type").str.starts_with(OF_TCP)

    event = (
        pl.when(is_interim & ~has_id).then(pl.lit(INTERIM))
        .when(is_interim | is_pending).then(pl.lit(IN_FLIGHT))
        .when(is_upgraded | is_hijacked).then(pl.lit(UPGRADED))
        .when(is_unused | (is_of_envoy & names_protocol)).then(pl.lit(UNUSED))
        .when(is_tcp).then(pl.lit(TCP))
        .otherwise(pl.lit(CALL))
    )  # fmt: skip
    return pl.select(event).to_series()
