"""Hints for common mistakes in the functions that a simulation calls.

Python reports most of them in its own terms, such as "takes 0 positional arguments but 1 was
given". The hints are added to such an error and do not replace it, because recordings store its
text. They are looked up only after a run has failed, so correct models do not pay for them.
"""

from __future__ import annotations

import re
from inspect import GEN_CREATED, getgeneratorstate
from traceback import walk_tb
from types import GeneratorType
from typing import TYPE_CHECKING, Any, Final
from weakref import ref

from foundation_lab._user_code.own_code import PRODUCT, PRODUCT_FOLDER

if TYPE_CHECKING:
    from collections.abc import Sequence

_BY_MESSAGE: Final = {
    r"missing 1 required positional argument: 'self'": (
        "The method was called on its class. Create an instance, and use the instance's method."
    ),
    r"\.run\(\) missing 1 required positional argument: 'session'": (
        "Pass a protocol instance instead of its class, as in MajorityVote(question, choices)."
    ),
    r"'QueueMessage' object has no attribute 'n?ack'": (
        "A consumer acknowledges a message when the handler returns, and requeues it when the "
        "handler raises a ServiceError. Remove this call."
    ),
    r"'(Queue)?Message' object (is not subscriptable|has no attribute)": (
        "A handler receives a message. Use message.body to get the value that was sent."
    ),
    r"'method' object does not support the context manager": (
        "Call the method, as in 'with resource.request() as request:'."
    ),
    r"'(method|function)' object is not iterable": (
        "Add the parentheses to call it, as in 'yield from db.request()'."
    ),
    r"'(Timeout|Process|Request|Event|AllOf|AnyOf|Store(Get|Put))' object is not iterable": (
        "To wait for an event, use 'yield' instead of 'yield from'."
    ),
    r"'generator' object is not subscriptable|object of type 'generator' has no len": (
        "If this is a simulated call, wait for its result with 'yield from', as in "
        "'jobs = yield from self.wait_for_jobs()'."
    ),
    r"object has no attribute '_CustomService__|'NoneType' .* attribute 'impairments'": (
        "Call super().__init__(sim, name) in the service's __init__ method."
    ),
    r"(?<!>)\.\w+\(\) takes 0 positional arguments but 1": (
        "Add 'self' as the method's first parameter."
    ),
}

_WRONG_COUNT: Final = r"\(\) (takes .* positional arguments? but|missing \d+ required positional)"
_CALLED_NUMBER: Final = r"'(float|int)' object is not callable"

_BY_CALLER: Final = {
    f"{PRODUCT}.services.queue.consumer": (
        "A consumer's handler must accept one argument, as in 'lambda message: db.request()'."
    ),
    f"{PRODUCT}.services.server.server": (
        "An endpoint's handler must accept one argument, as in 'lambda call: db.request()'."
    ),
    f"{PRODUCT}.agents.agent": (
        "An agent's behaviour must accept (agent, message). Its on_start, main and probe functions "
        "must accept (agent)."
    ),
    f"{PRODUCT}.simulation.calls.invocation": (
        "Workloads and policies call their function without "
        "arguments, so supply any in a lambda, as in 'lambda: checkout(db)'."
    ),
}
"""Hints for a function with the wrong number of parameters, by the module that called it."""


def hint_for(error: BaseException) -> str | None:
    """Return how to fix the error that ended a run, if it is a common mistake."""
    if not isinstance(error, TypeError | AttributeError):
        return None
    for pattern, hint in _BY_MESSAGE.items():
        if re.search(pattern, str(error)):
            return hint
    if isinstance(error, AttributeError):
        return _for_attribute(error.obj, error.name)
    return _for_type_error(error)


def _for_type_error(error: TypeError) -> str | None:
    if error.__traceback__ is None:  # it was never raised, as in `event.fail(TypeError())`
        return None
    # A call with the wrong arguments never gets a frame, so the last frame is its caller's.
    *_, (frame, _) = walk_tb(error.__traceback__)
    if re.search(_WRONG_COUNT, str(error)):
        return _BY_CALLER.get(frame.f_globals.get("__name__", ""))
    if re.match(_CALLED_NUMBER, str(error)) and "now" in frame.f_code.co_names:
        return "If you called sim.now(), remove the parentheses: it is a property."
    return None


_GUESSES: Final = {
    "sim": {"env", "simulation"},
    "publish": {"put", "send", "push", "enqueue", "append", "add", "request"},
    "receive": {"get", "pop", "dequeue", "consume"},
    "request": {"call", "query", "get", "handle", "process", "send"},
    "call": {"request", "run", "execute"},
}
"""For some attributes of components, the names that users guess."""


def _for_attribute(owner: object, name: str | None) -> str | None:
    try:
        known = dir(owner)
    except Exception:  # noqa: BLE001  (a proxy's `__dir__` must not mask the model's error)
        return None
    meant = [each for each, guesses in _GUESSES.items() if each in known and name in guesses]
    return f"Did you mean {meant[0]!r}?" if meant and "sim" in known else None


def unstarted_call_in(items: Sequence[object]) -> ref[Any] | None:
    """Return a weak reference to the first item, if it is a service call that has not started.

    If the reference dies with the list, nothing can start the call any more.
    """
    first = items[0] if items else None
    if not isinstance(first, GeneratorType) or getgeneratorstate(first) != GEN_CREATED:
        return None
    is_of_a_service = first.gi_code.co_filename.startswith(str(PRODUCT_FOLDER / "services"))
    return ref(first) if is_of_a_service else None
