"""Notifiers that send HTTP requests after a run."""

from __future__ import annotations

import json
import re
from http import HTTPStatus
from threading import Event, Thread
from typing import TYPE_CHECKING, Any, NamedTuple

from foundation_lab.alerting.notifying.notifiers import Notification, payload
from foundation_lab.alerting.notifying.secret import Secret, revealed
from foundation_lab.errors import with_tls_remedy
from foundation_lab.output.http_logs import unlogged
from foundation_lab.output.retry_after import retry_after
from foundation_lab.telemetry.masking import MASK, without_known, without_passwords
from foundation_lab.telemetry.muting import WITHHELD, may_notify, withhold_request
from foundation_lab.units.quantities import seconds

if TYPE_CHECKING:
    from collections.abc import Mapping

    import httpx

GIVE_UP_AFTER = 3
"""The number of successive failures after which a flush sends no further notifications."""

FIRST_WAIT = 0.5
"""Seconds before the first repetition; each further wait is twice as long."""

PATIENCE = 30.0
THROTTLED_PATIENCE = 300.0
"""The default of `patience` after status 429; PagerDuty advises to wait for some minutes."""

LONGEST_REASON = 300
"""The characters that are kept of a server's reason for a refusal."""


class Posted(NamedTuple):
    """What became of a notification.

    Attributes:
        notification: The notification.
        status: The HTTP status of the last response; ``None`` without a response.
        error: Why it was not delivered; ``None`` if it was.
        attempts: The number of requests.
    """

    notification: Notification
    status: int | None
    error: str | None
    attempts: int = 1

    @property
    def delivered(self) -> bool:
        """Whether the server responded with a 2xx status."""
        return self.error is None


class HttpNotifier:
    """Posts a JSON object for each notification when it is flushed.

    Failures raise no exception; they are listed in `results`. In an experiment or a rerun, the
    notifier neither keeps nor sends anything. For a test's later seeds, and its other repetitions
    outside a race search, it lists each notification in `results` as not sent.

    Notifications are sent in order. A notification is retried if it gets status 429, status 5xx or
    no response, so a server may receive it twice. The notifier waits as long as the header
    ``Retry-After`` says, or else 0.5, 1, 2, ... seconds, and gives up when the total wait would
    exceed `patience`. After a failure, later notifications get only one attempt until the server
    works again. After three failures in a row, the remaining ones are not tried.

    Args:
        url: An absolute http or https URL.
        name: The name by which rules and routes refer to the notifier.
        timeout: Wall-clock seconds for a whole request, including the response.
        patience: The total wall-clock seconds to wait between attempts to send a notification; by
            default 30, and 300 after status 429.
        headers: Additional request headers, such as an authorization.

    Attributes:
        pending: Notifications to send with the next flush.
        results: What became of each notification that was flushed, in order.

    Raises:
        ValueError: The URL is not an absolute http or https URL, a header cannot be sent, or a time
            is out of range.
    """

    def __init__(
        self,
        url: str | Secret,
        *,
        name: str,
        timeout: float = 5.0,
        patience: float | None = None,
        headers: Mapping[str, str | Secret] | None = None,
    ) -> None:
        self.host = _host(url, name)
        self._is_default = patience is None
        timeout = seconds(timeout, "timeout")
        patience = PATIENCE if patience is None else seconds(patience, "patience")
        if not timeout > 0:
            raise ValueError(f"timeout must be a positive number of seconds, got {timeout!r}.")
        if not patience >= 0:
            raise ValueError(
                f"patience must be a non-negative number of seconds, got {patience!r}."
            )
        self.name = name
        self.url = url
        self.timeout = timeout
        self.patience = patience
        self.pending: list[Notification] = []
        self.results: list[Posted] = []
        self._headers = {key: _header(key, value) for key, value in (headers or {}).items()}

    def body(self, notification: Notification) -> dict[str, Any]:
        """Return the JSON object to post for a notification."""
        return payload(notification)

    def notify(self, notification: Notification) -> None:
        """Keep a notification for the next flush."""
        if not may_notify():  # a later run with this notifier would send what it keeps
            return
        if withhold_request():
            self.results.append(Posted(notification, None, WITHHELD, 0))
        else:
            self.pending.append(notification)

    def flush(self) -> None:
        """Post the pending notifications in order and append the outcomes to `results`."""
        if not (self.pending and may_notify()):
            return
        import httpx  # noqa: PLC0415  (slow to import)

        try:
            client = httpx.Client(timeout=self.timeout)
        except Exception as error:  # noqa: BLE001  (settings of proxies and certificates)
            reason = f"{type(error).__name__}: check the settings of proxies and certificates"
            self.results += [Posted(each, None, reason, 0) for each in self.pending]
            self.pending = []
            return
        failures = 0
        with client:
            while self.pending:
                posted = Posted(self.pending.pop(0), None, "interrupted", 0)
                try:
                    if failures < GIVE_UP_AFTER:
                        patience = 0.0 if failures else self.patience
                        posted, is_down = self._delivered(client, posted.notification, patience)
                        failures = failures + 1 if is_down else 0
                    else:
                        posted = posted._replace(error=f"given up after {failures} failures")
                finally:
                    self.results.append(posted)

    def __repr__(self) -> str:
        delivered = sum(posted.delivered for posted in self.results)
        return (
            f"<{type(self).__name__} {self.name!r} to {self.host}: "
            f"{len(self.pending)} pending, {delivered} of {len(self.results)} delivered>"
        )

    # -- private -------------------------------------------------------------------------------

    def _delivered(
        self, client: httpx.Client, notification: Notification, patience: float
    ) -> tuple[Posted, bool]:
        """Send a notification until it is delivered; also return whether the server is down."""
        wait, waited, attempts = FIRST_WAIT, 0.0, 0
        while True:
            attempts += 1
            answer = self._post(client, notification)
            posted = Posted(notification, answer.status, answer.error, attempts)
            if not answer.is_temporary:
                return posted, False
            pause = wait if answer.retry_after is None else answer.retry_after
            if patience and self._is_default and answer.status == HTTPStatus.TOO_MANY_REQUESTS:
                patience = THROTTLED_PATIENCE
            if waited + pause > patience:
                asked = "" if answer.retry_after is None else f", retry after {pause:g} s"
                return posted._replace(error=f"{answer.error}{asked}"), True
            wait_for(pause)
            waited += pause or FIRST_WAIT  # a server that always asks for 0 s is given up, too
            wait *= 2

    def _post(self, client: httpx.Client, notification: Notification) -> _Answer:
        """Post a notification and return the result after at most `timeout` seconds.

        httpx limits the duration of each step of a request, but not of the whole request. So the
        request runs in a thread of its own, which ends at the latest when the client is closed.
        """
        try:
            body = json.dumps(self.body(notification), allow_nan=False).encode()
        except Exception as error:  # noqa: BLE001  (a failure must not stop the remaining requests)
            return _Answer(None, self._explained(error))
        answers: list[_Answer] = []
        request = Thread(target=lambda: answers.append(self._answer(client, body)), daemon=True)
        request.start()
        request.join(self.timeout)
        late = _Answer(None, f"no complete response within {self.timeout:g} s", is_temporary=True)
        return answers[0] if answers else late

    def _answer(self, client: httpx.Client, body: bytes) -> _Answer:
        headers = {**self._headers, "Content-Type": "application/json"}
        try:
            with unlogged():
                answer = client.post(revealed(self.url), content=body, headers=headers)
        except Exception as error:  # noqa: BLE001  (a failure must not stop the remaining requests)
            return _Answer(None, self._explained(error), is_temporary=True)
        status = answer.status_code
        if answer.is_success:
            return _Answer(status, None)
        # Secrets are removed first, since one that was cut short would not be recognised.
        reason = self._without_secrets(self._reason(answer.text))
        reason = "".join(each if each.isprintable() else " " for each in reason[:LONGEST_REASON])
        text = f"HTTP status {status}" + (f": {reason}" if reason else "")
        is_temporary = status == HTTPStatus.TOO_MANY_REQUESTS or answer.is_server_error
        return _Answer(status, text, retry_after(answer.headers), is_temporary)

    def _reason(self, response: str) -> str:
        """Return the reason for a refusal, if it is a code such as Slack's ``no_text``.

        Other text from an unknown server may repeat the request, with its secrets.
        """
        code = response.strip()
        return code if re.fullmatch(r"[a-z_]{3,60}", code) else ""

    def _explained(self, error: Exception) -> str:
        return with_tls_remedy(self._without_secrets(f"{type(error).__name__}: {error}"))

    def _without_secrets(self, text: str) -> str:
        return without_passwords(without_known(text, dict.fromkeys(self._secrets(), MASK)))

    def _secrets(self) -> list[str]:
        url = revealed(self.url)
        path = url.partition("://")[2].partition("/")[2]
        return [url, path, *self._headers.values()]


class WebhookNotifier(HttpNotifier):
    """Posts each notification as JSON to a URL when it is flushed.

    The body of a request is one object with the main fields of `Notification` and ``"version": 1``:

    ```json
    {"version": 1, "state": "firing", "alert_id": "errors/db#1", "rule": "errors", "key": "db",
     "severity": "critical", "description": "", "value": 0.4, "time": 61.5, "level": 0,
     "reminder": 0, "labels": {"team": "payments"}, "annotations": {"summary": "40% fail"}}
    ```

    For a group, the body also has the fields ``group`` and ``alerts``, a list with one object like
    the above for each alert. Arguments, retries and results are those of `HttpNotifier`. Redirects
    are not followed.

    A value that JSON has no number for is a text: ``"+Inf"`` or ``"NaN"``.
    """

    def __init__(
        self,
        url: str | Secret,
        *,
        name: str = "webhook",
        timeout: float = 5.0,
        headers: Mapping[str, str | Secret] | None = None,
        patience: float | None = None,
    ) -> None:
        super().__init__(url, name=name, timeout=timeout, headers=headers, patience=patience)


class _Answer(NamedTuple):
    """The result of one request; with `is_temporary`, another attempt may succeed."""

    status: int | None
    error: str | None
    retry_after: float | None = None
    is_temporary: bool = False


def wait_for(seconds: float) -> None:
    """Wait in real time; the simulation has ended."""
    Event().wait(seconds)


def _host(url: str | Secret, name: str) -> str:
    """Return the host of a URL; error messages show nothing else of it."""
    import httpx  # noqa: PLC0415  (slow to import)

    try:
        address = httpx.URL(revealed(url))
        port = address.port
    except (httpx.InvalidURL, TypeError, ValueError):
        message = (
            f"Notifier {name!r} has an invalid URL. Use a URL such as https://example.org/hook."
        )
        raise ValueError(message) from None
    host = address.raw_host.decode("ascii", "replace")
    if address.scheme not in {"http", "https"} or not re.fullmatch(r"[\w.:-]+", host):
        raise ValueError(f"Notifier {name!r} requires an absolute http:// or https:// URL.")
    if port is not None and not 0 < port < 2**16:
        raise ValueError(
            f"Notifier {name!r}: the port for {address.host} must be between 1 and 65535, got "
            f"{port}."
        )
    return address.host


def _header(name: str, value: str | Secret) -> str:
    """Return the value of a header without the line end that a file leaves after it."""
    text = revealed(value)
    is_text = isinstance(name, str) and isinstance(text, str)
    text = text.rstrip("\r\n") if is_text else ""
    if not is_text or not _NAME.fullmatch(name) or not _VALUE.fullmatch(text):
        raise ValueError(
            f"Invalid header {name!r}. Its name and value must be printable ASCII strings."
        )
    return text


_NAME = re.compile(r"[!#$%&'*+.^_`|~0-9A-Za-z-]+")
_VALUE = re.compile(r"[\x20-\x7e\t]*")
