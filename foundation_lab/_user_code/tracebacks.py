"""Hides this package's frames in the tracebacks of IPython and pytest, unless the bug may be ours.

Both tools skip a frame whose local variable ``__tracebackhide__`` is true. That variable is set
only just before they show an exception. So it costs nothing during a run, and a program that
catches the exception gets it unchanged.
"""

from __future__ import annotations

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dis import opname
from functools import wraps
from inspect import CO_OPTIMIZED, CO_VARARGS
from itertools import dropwhile, groupby, takewhile
from pathlib import Path
from types import FunctionType, MethodType, TracebackType
from typing import Any, Final

from foundation_lab._user_code.own_code import PRODUCT, PRODUCT_FOLDER, is_own_module
from foundation_lab.errors import FoundationLabError, SimulationFailed, TaskFailed

ENGINES: Final = frozenset({PRODUCT, "simpy", "asyncio", "contextlib"})
"""The packages that run a model, and pass its exceptions on."""

_HIDE: Final = "__tracebackhide__"


def hide_our_frames(error: BaseException) -> bool:
    """Hide our frames in an exception and its causes, unless it may be a bug of ours.

    Returns:
        Whether any frame is hidden.
    """
    entries = [entry for each in chain_of(error) for entry in _our_entries(each)]
    is_hidden = bool(entries) and not _may_be_our_bug(error)
    for entry in entries:
        if entry.tb_frame.f_code.co_flags & CO_OPTIMIZED:  # a module's locals are its globals
            entry.tb_frame.f_locals[_HIDE] = is_hidden
    if is_hidden:
        for each in chain_of(error):
            _join_copies(each)
    return is_hidden


def hide_our_frames_in_ipython() -> None:
    """Let the running IPython shell, if there is one, hide our frames when it formats an error.

    The shell's hook `set_custom_exc` would not do: it has room for only one handler, and errors in
    the callbacks of widgets do not reach it.
    """
    get_ipython = getattr(sys.modules.get("IPython"), "get_ipython", lambda: None)
    shell: Any = get_ipython()
    formatter: Any = getattr(shell, "InteractiveTB", None)
    if formatter is None:
        return
    original, original_show = formatter.structured_traceback, shell.showtraceback

    @wraps(original)
    def structured_traceback(*arguments: Any, **options: Any) -> Any:
        is_hiding = getattr(formatter, "skip_hidden", False)  # `%xmode --show` turns it off
        match arguments:
            case (_, BaseException() as error, *_) if is_hiding and hide_our_frames(error):
                with _without_hidden_ends(error):
                    return original(*arguments, **options)
        return original(*arguments, **options)

    @wraps(original_show)
    def showtraceback(*arguments: Any, **options: Any) -> Any:
        """IPython leaves exception groups to Python's formatter, which knows no hidden frames."""
        error = sys.exception()
        if error is not None and getattr(formatter, "skip_hidden", False):
            has_group = any(isinstance(each, BaseExceptionGroup) for each in chain_of(error))
            if has_group and hide_our_frames(error):
                with _without_hidden_frames(error):
                    return original_show(*arguments, **options)
        return original_show(*arguments, **options)

    formatter.structured_traceback, shell.showtraceback = structured_traceback, showtraceback


def chain_of(error: BaseException) -> Iterator[BaseException]:
    """Yield an exception, and all its causes, contexts and members, each once."""
    found = [error]
    for each in found:  # the list grows during the loop
        yield each
        members = each.exceptions if isinstance(each, BaseExceptionGroup) else ()
        for other in (each.__cause__, each.__context__, *members):
            if other is not None and not any(other is known for known in found):
                found.append(other)


def down_to_original(error: BaseException | None) -> Iterator[BaseException]:
    """Yield an exception, and then each exception that it merely wraps or copies."""
    seen = set()
    while error is not None and id(error) not in seen:
        seen.add(id(error))
        yield error
        if isinstance(error, TaskFailed) and error.errors:
            error = error.errors[0]
        elif isinstance(error, BaseExceptionGroup):
            error = error.exceptions[0]
        elif isinstance(error, SimulationFailed) or type(error.__cause__) is type(error):
            error = error.__cause__  # SimPy raises a copy of a process's exception


# -- Whose fault it is -----------------------------------------------------------------------------


def _may_be_our_bug(error: BaseException) -> bool:
    """Return whether an exception arose by accident in our code, or in a library that we called."""
    passed_on = list(down_to_original(error))
    original = passed_on[-1]
    entries = _since_the_user_called_us([entry for each in passed_on for entry in _entries(each)])
    if not entries or isinstance(original, FoundationLabError | Warning):
        return False
    if isinstance(original, OSError) and original.filename is not None:
        return False  # the message names the file, and what is wrong with it
    if isinstance(original, TypeError) and _is_signature_mismatch_by_user(original, entries):
        return False
    origin = entries[-1]
    if _module(origin) == "_pytest.outcomes":  # `pytest.fail` raises for its caller
        return False
    return _package(origin) != PRODUCT or _instruction(origin) != "RAISE_VARARGS"


def _since_the_user_called_us(entries: list[TracebackType]) -> list[TracebackType]:
    """Return the end of a traceback, from our first frame after the user's last frame."""
    innermost = list(takewhile(lambda entry: not _is_user_code(entry), reversed(entries)))
    return list(dropwhile(lambda entry: _package(entry) != PRODUCT, reversed(innermost)))


def _is_user_code(entry: TracebackType) -> bool:
    module, file = _module(entry), entry.tb_frame.f_code.co_filename
    if module == "__main__":
        return True
    # Generated code and our templates have names that belong to no installed module.
    if file.startswith("<") or Path(file).is_relative_to(PRODUCT_FOLDER):
        return False
    return is_own_module(module)


def _is_signature_mismatch_by_user(error: TypeError, entries: list[TracebackType]) -> bool:
    """Return whether arguments did not match a signature, and the user wrote one of the two.

    Python raises this error in the caller's frame, which is ours for decorators and callbacks.
    """
    return all(map(_forwards_arguments, entries)) or any(
        type(value) in {FunctionType, MethodType}
        and str(error).startswith(f"{getattr(value, '__qualname__', None)}() ")
        and is_own_module(str(value.__module__))
        for value in entries[-1].tb_frame.f_locals.values()
    )


def _forwards_arguments(entry: TracebackType) -> bool:
    """Return whether a function takes ``*args``, and failed in a call such as ``f(*args)``."""
    takes_any = bool(entry.tb_frame.f_code.co_flags & CO_VARARGS)
    return takes_any and _instruction(entry) == "CALL_FUNCTION_EX"


# -- Changes of tracebacks -------------------------------------------------------------------------


def _join_copies(error: BaseException) -> None:
    """Continue the traceback of a copied exception with that of its original.

    A process that waits for a failed one gets a copy, so each would repeat the message.
    """
    for original in list(down_to_original(error))[1:]:
        entries = _entries(error)
        if not entries or not _is_copy(error, original):
            return
        entries[-1].tb_next = original.__traceback__
        error.__cause__, error.__context__ = original.__cause__, original.__context__
        error.__suppress_context__ = original.__suppress_context__


def _is_copy(error: BaseException, original: BaseException) -> bool:
    """Return whether an exception repeats the type, the arguments and the notes of its cause."""
    notes = getattr(error, "__notes__", [])
    return (
        error.__cause__ is original
        and type(error) is type(original)
        and list(map(id, error.args)) == list(map(id, original.args))  # arrays have no plain `==`
        and all(note in notes for note in getattr(original, "__notes__", []))
        and set(_entries(error)).isdisjoint(_entries(original))
    )


@contextmanager
def _without_hidden_ends(error: BaseException) -> Iterator[None]:
    """Cut the hidden frames off the end of each traceback, as IPython always shows the last one."""
    links: list[tuple[object, str, TracebackType | None]] = []
    for each in chain_of(error):
        hidden = set(_our_entries(each))
        if shown := [entry for entry in _entries(each) if entry not in hidden]:
            links.append((shown[-1], "tb_next", shown[-1].tb_next))
        else:
            links.append((each, "__traceback__", each.__traceback__))
    try:
        for owner, name, _ in links:
            setattr(owner, name, None)
        yield
    finally:
        for owner, name, end in links:
            setattr(owner, name, end)


@contextmanager
def _without_hidden_frames(error: BaseException) -> Iterator[None]:
    """Replace each traceback by a copy that lacks the hidden frames."""
    originals = [(each, each.__traceback__) for each in chain_of(error)]
    try:
        for exception, _ in originals:
            hidden, shown = set(_our_entries(exception)), None
            for entry in reversed(_entries(exception)):
                if entry not in hidden:
                    shown = TracebackType(shown, entry.tb_frame, entry.tb_lasti, entry.tb_lineno)
            exception.__traceback__ = shown
        yield
    finally:
        for exception, traceback in originals:
            exception.__traceback__ = traceback


# -- Parts of exceptions ---------------------------------------------------------------------------


def _our_entries(error: BaseException) -> Iterator[TracebackType]:
    """Yield our entries of a traceback, and those of the libraries that worked for us."""
    entries = _entries(error)
    if not isinstance(error, FoundationLabError):  # a package that raises our errors is a model
        yield from _since_the_user_called_us(entries)
    for _, group in groupby(entries, key=lambda entry: _package(entry) in ENGINES):
        neighbours = list(group)
        if PRODUCT in map(_package, neighbours):
            yield from neighbours


def _entries(error: BaseException) -> list[TracebackType]:
    entries, entry = [], error.__traceback__
    while entry is not None:
        entries.append(entry)
        entry = entry.tb_next
    return entries


def _module(entry: TracebackType) -> str:
    return str(entry.tb_frame.f_globals.get("__name__"))


def _package(entry: TracebackType) -> str:
    return _module(entry).partition(".")[0]


def _instruction(entry: TracebackType) -> str:
    """Return the name of the bytecode instruction at which the exception passed a frame."""
    return opname[entry.tb_frame.f_code.co_code[entry.tb_lasti]]
