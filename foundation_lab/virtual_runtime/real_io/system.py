"""Real sockets, pipes and subprocesses of the virtual event loop.

asyncio's own methods and transports are used unchanged. The loop never waits in its selector: the
`Poller` of the simulation checks it.
"""

from __future__ import annotations

import asyncio
import os
import selectors
from contextlib import suppress
from typing import TYPE_CHECKING, Any

from foundation_lab.virtual_runtime.real_io.poller import Grace, RealWait, poller_of

if TYPE_CHECKING:
    from selectors import SelectSelector as _Selector

else:
    # Unlike epoll, these hold no file, and report in the order of registration.
    _Selector = getattr(selectors, "PollSelector", selectors.SelectSelector)


async def start_child(loop: Any, *args: Any, **options: Any) -> Any:
    """Start a child process, whose end the poller detects; return its transport."""
    if os.name != "posix":
        message = (
            "The virtual event loop cannot start subprocesses on Windows. Use subprocess.run "
            "instead."
        )
        raise NotImplementedError(message)
    started, poller, hold = loop.create_future(), poller_of(loop.sim), Grace()
    kind = vars(asyncio.unix_events)["_UnixSubprocessTransport"]
    transport = kind(loop, *args, waiter=started, **options)
    child = transport.get_extra_info("subprocess")

    def check() -> None:
        if started.done() and child.poll() is not None:
            poller.remove(watch)
            loop._children.remove(watch)
            loop.call_soon_threadsafe(transport._process_exited, child.returncode)

    watch = RealWait(check, hold=lambda: hold if _is_awaited(transport) else None)
    loop._children.append(watch)
    poller.add(watch)
    try:
        await started
    except (Exception, asyncio.CancelledError):
        transport.close()
        await transport._wait()
        raise
    return transport


def _is_awaited(transport: Any) -> bool:
    """Return whether code may be waiting for the output or the end of a child process."""
    protocol: Any = transport.get_protocol()
    if type(protocol) is not asyncio.subprocess.SubprocessStreamProtocol:
        return True
    streams = filter(None, (protocol.stdout, protocol.stderr))
    waiters = [*(transport._exit_waiters or ()), *(vars(each)["_waiter"] for each in streams)]
    return vars(protocol)["_paused"] or any(each and not each.done() for each in waiters)


class PolledSelector(_Selector):
    """The selector of a virtual loop; it is polled while it has files."""

    def __init__(self, loop: Any) -> None:
        super().__init__()
        self._loop = loop
        self._poller = poller_of(loop.sim)
        self._watch = RealWait(
            self._check, self._files, lambda: self._poller.hold_of(self._files())
        )
        self._is_reported = False

    def register(self, fileobj: Any, events: int, data: Any = None) -> selectors.SelectorKey:
        """Watch a file."""
        key = super().register(fileobj, events, data)
        self._poller.peers.note(key.fd)
        if _expects_an_answer(key):
            self._poller.awaited_files.add(key.fd)
            self._poller.note_request(key.fd)
        self._poller.add(self._watch)
        return key

    def unregister(self, fileobj: Any) -> selectors.SelectorKey:
        """Stop watching a file."""
        key = super().unregister(fileobj)
        self._poller.forget_request(key.fd)
        if not self.get_map():
            self._poller.remove(self._watch)
        return key

    def close(self) -> None:
        """Stop watching all files."""
        for file in self.get_map() or ():
            self._poller.forget_request(file)  # type: ignore[arg-type]
        self._poller.remove(self._watch)
        super().close()

    def _files(self) -> list[Any]:
        """Return the files to poll: none while the loop could not handle them."""
        loop = self._loop
        is_paused = self._is_reported or (loop.apart and not loop.is_running())
        return [] if is_paused else list(self.get_map())

    def _check(self) -> None:
        ready = [each for each in self.select(0) if _is_open(each[0].fd)] if self._files() else []
        if ready:
            self._poller.note_answers(ready)
            self._is_reported = True
            self._loop._process_events(ready)
            self._loop.call_soon_threadsafe(setattr, self, "_is_reported", False)  # noqa: FBT003  (the value)


def _expects_an_answer(key: selectors.SelectorKey) -> bool:
    """Return whether a file is read by ``add_reader`` or ``connect_read_pipe``.

    Connections and the pipes of subprocesses are read all the time, also while they are idle.
    """
    reader = key.data[0] if isinstance(key.data, tuple) else None
    if reader is None or os.isatty(key.fd):
        return False
    owner = getattr(reader._callback, "__self__", None)
    if not isinstance(owner, asyncio.BaseTransport):
        return True
    is_of_a_child = type(owner.get_protocol()).__module__ == "asyncio.base_subprocess"
    return owner.get_extra_info("pipe") is not None and not is_of_a_child


def _is_open(file: int) -> bool:
    """Return whether a file is open; epoll forgets a closed one, and code relies on that."""
    with suppress(OSError):
        return os.name != "posix" or bool(os.fstat(file))
    return False
