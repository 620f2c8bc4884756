"""Requests to a server: its address, headers from the environment, retries and limits."""

from __future__ import annotations

import os
import re
from time import monotonic, sleep  # noqa: TID251  (a real server needs real time)
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Self, TypeVar
from urllib.parse import unquote, urlencode

import msgspec

from foundation_lab.errors import FoundationLabError, InvalidFile, with_tls_remedy
from foundation_lab.formats.documents import failure_of
from foundation_lab.formats.servers.cache import CACHE, AnswerCache
from foundation_lab.formats.servers.period import now
from foundation_lab.output.http_logs import unlogged
from foundation_lab.output.retry_after import retry_after
from foundation_lab.recording.texts.field_names import is_credential
from foundation_lab.recording.texts.secrets import without_secrets
from foundation_lab.telemetry.masking import MASK, SHORTEST_DISTINCTIVE, without_known

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    import httpx

Answer = TypeVar("Answer")

HEADERS: Final = "FOUNDATION_LAB_HEADERS"
"""The variable with the headers, in the form of ``OTEL_EXPORTER_OTLP_HEADERS``."""

LARGEST_ANSWER: Final = 128 * 2**20
"""The bytes of one unpacked answer; it is held in memory, and decoding takes as much again."""

SETTLED: Final = 600.0
"""The seconds after which late samples and spans have arrived, so that an answer may be kept."""

_PATIENCE: Final = 150.0
"""The seconds for one answer; Prometheus gives up a query after two minutes."""

_CONNECTING: Final = 10.0
"""The seconds for opening a connection. A wrong address thus fails long before a slow query
would."""

_PAUSES: Final = (0.5, 1.0, 2.0, 4.0)
"""The seconds before each further attempt, unless the server names them."""

_LONGEST_PAUSE: Final = 60.0
"""The most seconds of a ``Retry-After`` that are obeyed, so that a command does not seem to
hang."""

_TRANSIENT: Final = (429, 502, 503, 504)
_LONGEST_QUERY: Final = 4000
"""Longer parameters are sent as a form, because proxies limit the length of a URL."""

_QUOTED: Final = 300
"""The number of characters of a server's error that a message repeats."""

_OVER_LIMIT: Final = re.compile(
    "too many samples|maximum resolution|query timed out"  # Prometheus
    "|cannot select more than|too many points"  # VictoriaMetrics
    "|exceeded the (maximum number of|aggregated) chunks|time range exceeds the limit"  # Mimir
    "|search depth"  # Jaeger in memory and on ClickHouse
)
_HEADER: Final = re.compile(r"[\w!#$%&'*+.^`|~-]+=[ -~]+", re.ASCII)


class RequestFailed(FoundationLabError, OSError):
    """A server gave no usable answer; the message has no credentials."""


class Denied(RequestFailed):
    """A server wants other credentials."""


class Refused(RequestFailed):
    """A server refused one request; others may work.

    Attributes:
        status: The status of HTTP.
        reason: The status and the server's words.
    """

    def __init__(self, url: str, status: int, reason: str) -> None:
        super().__init__(f"{url}: {reason}")
        self.status, self.reason = status, reason


class TooMuch(Refused):
    """An answer would pass a limit; that for a shorter period may not."""


class _Reply(NamedTuple):
    status: int
    body: bytes
    retry_after: float | None


def is_url(source: object) -> bool:
    """Return whether a source is a server; a `Path` has only one slash after the scheme.

    >>> is_url("http://localhost:9090"), is_url("http.log")
    (True, False)
    """
    is_text = isinstance(source, str | os.PathLike)
    return is_text and re.match(r"https?:[/\\]", str(source), re.IGNORECASE) is not None


def address_of(source: object) -> httpx.URL:
    """Return the URL of a server.

    Raises:
        InvalidFile: It is invalid, or may hold credentials; the message does not repeat it.
    """
    import httpx  # noqa: PLC0415  (slow to import)

    text = re.sub(r":/+", "://", str(source).replace("\\", "/"), count=1).rstrip("/")
    if re.search("[@?#]", text):
        raise InvalidFile(
            "the URL contains a user name, password or query. Pass only the server's address, "
            f"such as http://localhost:9090, and put credentials in {HEADERS}='Authorization=Basic "
            "...'"
        )
    try:
        address = httpx.URL(text)
    except httpx.InvalidURL:
        address = httpx.URL()
    if not is_url(text) or not address.host or not 0 < (address.port or 1) < 2**16:
        raise InvalidFile("the URL is invalid. Use the form http://localhost:9090")
    return address


class ServerApi:
    """The HTTP API of one server, open until the ``with`` block ends.

    Headers go to this server only: no redirect is followed, and a proxy from the environment is
    used only for HTTPS, where it cannot read them.

    Args:
        url: The server; a path in it is the prefix of all requests.

    Attributes:
        url: The same as text.
        identity: Distinguishes servers that are reached at one URL, as through a forwarded port.

    Raises:
        InvalidFile: The URL, the variable with the headers or the file of certificates is invalid.
    """

    def __init__(self, url: object) -> None:
        import httpx  # noqa: PLC0415  (slow to import)

        address, self._headers = address_of(url), _headers()
        self.url, self.identity = str(address), ""
        self._secrets = [
            word
            for name, value in self._headers.items()
            for word in (value, value.split()[-1])
            if len(word) >= SHORTEST_DISTINCTIVE or is_credential(name)  # not a tenant such as "1"
        ]
        self._cache, self._reused, self._has_answered = AnswerCache(), 0, False
        is_encrypted = address.scheme == "https"
        try:
            self._client = httpx.Client(
                base_url=address,
                timeout=httpx.Timeout(_PATIENCE, connect=_CONNECTING),
                follow_redirects=False,
                trust_env=is_encrypted,
                verify=is_encrypted,  # plain HTTP need not load the certificates
            )
        except OSError as error:
            if not (file := os.environ.get("SSL_CERT_FILE")):
                raise
            raise InvalidFile(
                f"SSL_CERT_FILE={file}: {error.strerror}. Set it to a PEM file with the server's "
                "CA certificate, or unset it."
            ) from None
        self._client.headers.update({"Accept-Encoding": "gzip", **self._headers})

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._client.close()
        self._cache.prune()

    @property
    def notes(self) -> list[str]:
        """What the user should know about the answers so far."""
        note = f"answers from the cache: {self._reused:,}; {CACHE}=off asks the server again"
        return [note] if self._reused else []

    def get(
        self,
        path: str,
        kind: type[Answer],
        parameters: Mapping[str, Any] | None = None,
        *,
        newest: float | None = None,
        document: Callable[[int, bytes], bytes | None] | None = None,
    ) -> Answer:
        """Return a decoded answer.

        Args:
            path: The path below the server's URL.
            kind: The type of the answer. If its attribute ``is_whole`` is false, it is not kept.
            parameters: The query.
            newest: The latest Unix time that the answer depends on; without it, it is not kept.
            document: Returns the JSON for a status and a body, or ``None`` for a failure. By
                default that is the body if the status is 200.

        Raises:
            Refused: The server refused the request, or its answer has another form.
            RequestFailed: The server cannot be reached, or does not accept the credentials.
        """
        query = urlencode(parameters or {})
        is_settled = newest is not None and newest < now() - SETTLED
        key = repr((self.url, self.identity, sorted(self._headers.items()), path, query))
        if is_settled and (kept := self._cache.get(key, kind)) is not None:
            self._reused += 1
            return kept
        try:
            body = self._body(path, query, document or _if_successful)
            answer = msgspec.json.decode(body, type=kind)
        except (ValueError, RecursionError):
            raise Refused(self.url, 200, f"unexpected response from /{path}") from None
        may_be_kept = is_settled and getattr(answer, "is_whole", True)
        if may_be_kept and not any(secret.encode() in body for secret in self._secrets):
            self._cache.put(key, body)
        return answer

    def shown(self, text: str) -> str:
        """Return a server's words for a message; a proxy may repeat the headers of a request."""
        text = without_known(text, dict.fromkeys(self._secrets, MASK))
        return without_secrets(" ".join(text.split())[:_QUOTED])

    def _body(self, path: str, query: str, document: Callable[[int, bytes], bytes | None]) -> bytes:
        """Return the document in a successful answer, after further attempts if necessary."""
        import httpx  # noqa: PLC0415  (slow to import)

        for pause in (*_PAUSES, None):
            wanted = None
            try:
                with unlogged():
                    status, body, wanted = self._reply(path, query)
            except httpx.RequestError as error:
                problem = with_tls_remedy(self.shown(str(error))) or type(error).__name__
                if not self._has_answered and isinstance(error, httpx.ConnectError):
                    raise RequestFailed(f"{self.url}: cannot connect: {problem}") from None
            else:
                self._has_answered = True
                if (found := document(status, body)) is not None:
                    return found
                problem = self._problem(status, body)
            if pause is not None:
                sleep(pause if wanted is None else min(wanted, _LONGEST_PAUSE))
        raise RequestFailed(
            f"{self.url}: {len(_PAUSES) + 1} attempts failed. Last error: {problem}"
        )

    def _problem(self, status: int, body: bytes) -> str:
        """Return what is wrong with an answer if another attempt may help; otherwise, raise it."""
        if status in (401, 403):
            remedy = (
                "The server rejected the credentials in" if self._headers else "Set credentials in"
            )
            raise Denied(
                f"{self.url}: HTTP {status}. {remedy} {HEADERS}, which has the form "
                "'Authorization=Bearer TOKEN,X-Scope-OrgID=TENANT'"
            )
        if 300 <= status < 400:
            reason = f"HTTP {status}; redirects are not followed, so pass the API's own URL"
            raise Refused(self.url, status, reason)
        words = _error_in(body)
        reason = f"HTTP {status}: {self.shown(words)}".removesuffix(": ")
        if _OVER_LIMIT.search(words):
            raise TooMuch(self.url, status, reason)
        if status not in _TRANSIENT:
            raise Refused(self.url, status, reason)
        return reason

    def _reply(self, path: str, query: str) -> _Reply:
        if len(query) > _LONGEST_QUERY:
            form = {"Content-Type": "application/x-www-form-urlencoded"}
            request = self._client.stream("POST", path, content=query, headers=form)
        else:
            request = self._client.stream("GET", f"{path}?{query}" if query else path)
        parts, size, deadline = [], 0, monotonic() + _PATIENCE
        with request as answer:
            for part in answer.iter_bytes():
                parts.append(part)
                size += len(part)
                if size > LARGEST_ANSWER:
                    reason = f"the response exceeds {LARGEST_ANSWER:,} bytes"
                    raise TooMuch(self.url, answer.status_code, reason)
                if monotonic() > deadline:
                    raise RequestFailed(
                        f"{self.url}: the response took more than {_PATIENCE:g} s. Try a shorter "
                        "period."
                    )
        return _Reply(answer.status_code, b"".join(parts), retry_after(answer.headers))


def _headers() -> dict[str, str]:
    """Return the headers in the environment; a comma in a value is written as ``%2C``."""
    entries = [each for each in os.environ.get(HEADERS, "").split(",") if each.strip()]
    headers = {}
    for number, entry in enumerate(entries, start=1):
        name, _, value = (unquote(part).strip() for part in entry.partition("="))
        if not _HEADER.fullmatch(f"{name}={value}"):
            raise InvalidFile(
                f"{HEADERS}: entry {number} is not NAME=VALUE in ASCII. Use the form "
                "'Authorization=Bearer TOKEN,X-Scope-OrgID=TENANT'"
            )
        headers[name] = value
    return headers


def _if_successful(status: int, body: bytes) -> bytes | None:
    return body if status == 200 else None


def _error_in(body: bytes) -> str:
    """Return the reason in the body of a failed request; a page of HTML has none worth showing."""
    try:
        said = failure_of(msgspec.json.decode(body, type=dict[str, Any]))
    except (ValueError, RecursionError):
        said = None
    return said or ("" if body.lstrip().startswith(b"<") else body.decode(errors="replace"))
