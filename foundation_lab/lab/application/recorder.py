"""A recorder that never crashes or stalls the application that it records."""

from __future__ import annotations

from importlib import import_module
from threading import Thread
from typing import TYPE_CHECKING

from foundation_lab.recording.recorder import Recorder
from foundation_lab.telemetry.losses import Losses

if TYPE_CHECKING:
    from foundation_lab.recording.storage.parts import MemoryPart


class ApplicationRecorder(Recorder):
    """A recorder that collects errors instead of raising them, and writes to disk in a thread.

    Pausing to write would show up as latency in the recording. The application blocks only if it
    fills the buffer again before the previous write has finished, so at most twice `row_limit` rows
    are in memory.

    Args:
        row_limit: See `Recorder`.
        in_background: Whether to write in a thread. In virtual time, pausing is harmless.
    """

    losses: Losses
    batch_size = 256  # packing a batch takes less than a millisecond

    def __init__(self, row_limit: int | None, *, in_background: bool) -> None:
        super().__init__(row_limit)
        self.losses = Losses()
        self._in_background = in_background
        self._writer: Thread | None = None
        if row_limit is not None:  # import now, or the first write would be slow
            import_module("foundation_lab.recording.storage.frames")

    def flush(self) -> None:
        """Pack all pending rows, and wait for any write in progress."""
        super().flush()
        self.await_writer()

    def await_writer(self) -> None:
        """Wait for any write in progress. Any thread may call this."""
        if self._writer is not None:
            self._writer.join()

    def _spill(self) -> None:
        self.await_writer()
        number, rows = len(self.parts), self._rows_to_spill()
        self._begin(after=rows)
        if self._in_background:
            writer = Thread(target=self._write, args=(rows, number), name="foundation_lab writer")
            writer.start()
            self._writer = writer
        else:
            self._write(rows, number)

    def _write(self, rows: MemoryPart, number: int) -> None:
        try:
            self.parts[number] = self._written(rows, number)
        except OSError as error:
            self.row_limit = None
            self.losses.warn_soon(
                "Events stayed in memory despite row_limit, because they could not be written to "
                f"disk: {error}",
            )
