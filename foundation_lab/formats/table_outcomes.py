"""The outcomes of the calls in a table, from its statuses, errors and flags."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.formats.outcomes import (
    GRPC,
    OF_SPANS,
    TEXTS,
    grpc_code,
    of_error,
    of_http,
    of_span,
)

if TYPE_CHECKING:
    from collections.abc import Mapping

ROLES: Final = ("outcome", "success", "error", "attributes", "status_message", "flags")
"""The columns that determine an outcome."""

_HTTP_STATUS = re.compile(r"(?:HTTP\S*\s+)?([1-5]\d\d)(?:\.\d+)?(?:\s.*)?", re.IGNORECASE)
_NO_ERROR = ("", "-", "0", "none", "null", "false", "no", "ok")
_FLAGS = {"true": True, "yes": True, "1": True, "false": False, "no": False, "0": False}
_SUCCESS = {**_FLAGS, "success": True, "failure": False, "ok": True, "ko": False}
_OF_SPANS = {"": "ok", "0": "ok", "1": "ok", "2": "error"}
_BEFORE_VALUE = r"""(?:,\s*["']value["'])?\s*:\s*["']?"""
_ATTRIBUTE = rf"""["']({"|".join(map(re.escape, OF_SPANS))})["']{_BEFORE_VALUE}([\w.]+)"""
"""An attribute of a span in JSON, in a map of ClickHouse, or in Grafana's pairs."""


def outcomes_of(texts: pl.DataFrame, heading: str, *, spans: bool) -> pl.DataFrame:
    """Return the columns `outcome` and `error`; the outcome of an unknown status is null.

    Args:
        texts: One or more of `ROLES`.
        heading: The heading of the statuses.
        spans: Whether the rows are spans, whose status may be empty, 0, 1 or 2.
    """
    if "attributes" in texts:
        texts = texts.with_columns(pl.col("attributes").str.extract_all(_ATTRIBUTE).list.join(","))
    cases = texts.unique()
    statuses = cases["outcome"].drop_nulls() if "outcome" in cases else ()
    spans = spans and not any(map(_HTTP_STATUS.fullmatch, statuses))
    meanings = pl.DataFrame(
        [_meaning(case, heading.lower(), spans=spans) for case in cases.iter_rows(named=True)],
        {"outcome": pl.String, "error": pl.String},
        orient="row",
    )
    numbered = cases.with_row_index("case")
    parts = (
        part.join(numbered, texts.columns, "left", nulls_equal=True, maintain_order="left")["case"]
        for part in texts.iter_slices(250_000)  # a join of all rows at once takes much memory
    )
    return meanings[pl.concat(parts)]


def with_flags(texts: pl.DataFrame, operations: pl.Series | None) -> pl.DataFrame:
    """Replace Envoy's status 0, which means that no response was sent, by what its flags say."""
    flags = pl.col("flags")
    is_tcp = False if operations is None else operations.fill_null("- - -") == "- - -"
    meaning = (
        pl.when(pl.col("outcome").ne_missing("0")).then("outcome")
        .when(flags.str.contains("DC")).then(pl.lit("cancelled"))
        .when(flags.str.contains("UT|SI|DT")).then(pl.lit("timeout"))
        .when(flags.is_not_null()).then(pl.lit("error"))
        .when(is_tcp).then(pl.lit("ok"))
        .otherwise("outcome")
    )  # fmt: skip
    return texts.with_columns(outcome=meaning).drop("flags")


def _meaning(
    case: Mapping[str, str | None], heading: str, *, spans: bool
) -> tuple[str | None, str | None]:
    """Return the outcome and the error of one row."""
    status, error = case.get("outcome") or "", case.get("error")
    if (error or "").lower() in _NO_ERROR:
        error = None
    success = _SUCCESS.get((case.get("success") or "").lower())
    if success:
        return "ok", None
    outcome = _of_status(status, heading, spans=spans) if "outcome" in case else None
    if outcome == "ok" and success is False:
        return "error", error or "failed check"
    if spans and outcome in {"ok", "error"} and case.keys() & {"attributes", "status_message"}:
        attributes = dict(re.findall(_ATTRIBUTE, case.get("attributes") or ""))
        message = error or case.get("status_message") or ""
        return of_span(attributes, message, failed=outcome == "error")
    if outcome is not None:
        http = _HTTP_STATUS.fullmatch(status)
        named = f"HTTP {http[1]}" if http else status
        return outcome, error or (None if outcome in {"ok", status.lower()} else named)
    if error or success is False:
        error = error or status.removeprefix("Non HTTP response code: ") or None
        return of_error(error or ""), error
    return (None, f"status {status or '-'}") if "outcome" in case else ("ok", None)


def _of_status(text: str, heading: str, *, spans: bool) -> str | None:
    """Return the outcome that a status means, or ``None``."""
    status = _HTTP_STATUS.fullmatch(text)
    if status is not None:
        return of_http(int(status[1]))
    word = re.sub(r"[\s-]+", "_", text.lower()).removeprefix("status_code_")
    if word in TEXTS:
        return TEXTS[word]
    code = grpc_code(word) if "rpc" in heading or not word.isdecimal() else None
    if code is not None and (word != "unknown" or "rpc" in heading):
        return GRPC.get(code, "error") if code else "ok"
    about_failure = re.search(r"err|fail|exception", heading) is not None
    about_success = re.search(r"ok|succe|pass", heading) is not None
    if word in _FLAGS and about_failure != about_success:
        return "ok" if _FLAGS[word] == about_success else "error"
    return _OF_SPANS.get(word) if spans else None
