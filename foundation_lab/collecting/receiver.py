"""A receiver of OTLP that runs beside other Python code."""

from __future__ import annotations

import threading
import time
from datetime import timedelta
from pathlib import Path
from typing import Final, Self

from foundation_lab.collecting.environment import variables_for
from foundation_lab.collecting.growing import Growing
from foundation_lab.collecting.server import HOST, CollectorServer
from foundation_lab.collecting.spool import Spool
from foundation_lab.output.reservation import expanded
from foundation_lab.recording.recording import Recording
from foundation_lab.units.quantities import seconds, whole

_HIGHEST_PORT: Final = 65_535

_POLL: Final = 0.05
"""The seconds within which the server notices that it must stop."""


class Receiver:
    """Receives traces, metrics and logs over OTLP/HTTP on loopback, until it is closed.

    It takes protobuf and JSON, also with gzip, in bodies of up to 64 MiB. A request is acknowledged
    only after it was written, so it survives a kill; one that is repeated is kept once.
    `formats.read` reads the folder at any time.

    Args:
        folder: A new folder for the requests. They are kept as they came, with their secrets.
        port: The port; 0 for a free one. OpenTelemetry's default is 4318.
        keep: Remove requests that came longer ago than this, such as ``2h``; by default none.

    Attributes:
        folder: The folder.
        url: The value for ``OTEL_EXPORTER_OTLP_ENDPOINT``.

    Raises:
        OSError: The folder exists, or the port is in use.
        ValueError: `port` or `keep` is out of range.

    Examples:
        >>> from tempfile import TemporaryDirectory
        >>> from foundation_lab.collecting import Receiver
        >>> with TemporaryDirectory() as folder, Receiver(f"{folder}/shop") as receiver:
        ...     receiver.environment()["OTEL_EXPORTER_OTLP_ENDPOINT"] == receiver.url
        ...     receiver.recording() is None
        True
        True
    """

    def __init__(
        self, folder: str | Path, *, port: int = 0, keep: float | str | timedelta | None = None
    ) -> None:
        kept = None if keep is None else seconds(keep, "keep")
        if kept is not None and not kept > 0:
            raise ValueError(f"keep={keep!r}; use a positive duration, such as 2h")
        if whole("port", port, least=0) > _HIGHEST_PORT:
            raise ValueError(f"port={port}; use a port up to {_HIGHEST_PORT}, or 0 for a free one")
        self.folder = expanded(folder)
        try:
            self._server = CollectorServer(port)
        except OSError as error:
            remedy = "use another port, or 0 for a free one"
            raise OSError(f"{HOST}:{port}: {error.strerror}; {remedy}") from None
        try:
            self._spool = self._server.spool = Spool(self.folder, kept)
        except OSError:
            self._server.server_close()
            raise
        self.url = f"http://{HOST}:{self._server.server_address[1]}"
        self._growing = Growing(self.folder)
        threading.Thread(target=self._server.serve_forever, args=[_POLL], daemon=True).start()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Stop receiving; the folder remains."""
        self._server.shutdown()
        self._server.server_close()
        self._spool.close()

    @property
    def received(self) -> int:
        """The number of requests with telemetry that were acknowledged."""
        return self._spool.bodies

    @property
    def refused(self) -> dict[str, int]:
        """The number of requests that were refused, by reason."""
        return dict(self._server.refused)

    def environment(self) -> dict[str, str]:
        """Return this process's variables, changed so that an SDK sends all traces here at once."""
        return variables_for(self.url)

    def recording(self) -> Recording | None:
        """Return a recording of what has arrived, which lasts until now; ``None`` if nothing has.

        The spans of a request that has not ended are left out for up to a minute.
        """
        return self._growing.recording(time.time())
