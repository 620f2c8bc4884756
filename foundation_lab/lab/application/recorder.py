"""A recorder that never crashes or stalls the application that it records."""

from __future__ import annotations

from importlib import import_module
from threading import Thread
from typing import TYPE_CHECKING

from foundation_lab.recording.recorder import Recorder
from foundation_lab.recording.storage.columns import Frozen

if TYPE_CHECKING:
    from foundation_lab.recording.storage.parts import MemoryPart
    from foundation_lab.recording.storage.tables import Table, TypeMismatch


class ApplicationRecorder(Recorder):
    """A recorder that collects errors instead of raising them, and writes to disk in a thread.

    Pausing to write would show up as latency in the recording. The application blocks only if it
    fills the buffer again before the previous write has finished, so at most twice `row_limit` rows
    are in memory.

    Args:
        row_limit: See `Recorder`.
        in_background: Whether to write in a thread. In virtual time, pausing is harmless.

    Attributes:
        problems: The first error message for each field, and for the disk.
    """

    batch_size = 256  # packing a batch takes less than a millisecond

    def __init__(self, row_limit: int | None, *, in_background: bool) -> None:
        super().__init__(row_limit)
        self.problems: dict[object, str] = {}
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

    def _record_mismatch(
        self, table: Table, mismatches: list[TypeMismatch], _sequence_of: object
    ) -> None:
        for field, _, value, _ in mismatches:
            kind = "objects or collections" if isinstance(value, Frozen) else type(value).__name__
            self.problems.setdefault(
                (table.name, field),
                f"Field {field!r} of {table.name} holds {table.columns[field].kind} values, so "
                f"values of other types, such as {kind}, were recorded as null. Convert all "
                "values to one type with float() or str().",
            )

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
            self.problems.setdefault(
                OSError,
                "Events stayed in memory despite row_limit, because they could not be written to "
                f"disk: {error}",
            )
