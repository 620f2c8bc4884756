"""Templates: plain text, actions in double braces, and the blocks ``if``, ``with``, ``range``."""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import lru_cache
from typing import Any

from foundation_lab.alerting.templates.pipelines import QUERY, QUOTED, Action, Compiled, Variables
from foundation_lab.alerting.templates.printing import QuerySample, Struct, text_of

_ACTION = re.compile(
    rf"(?:\s*\{{\{{-\s|\{{\{{)((?>/\*.*?\*/|{QUOTED}|.)*?)(?:\s-\}}\}}\s*|\}}\}})", re.DOTALL
)
_NAMES = ("$", "$labels", "$value", "$externalLabels", "$externalURL")


@dataclass(frozen=True)
class Template:
    """A text with replacements.

    Attributes:
        is_plain: Whether the text has no actions.
        uses_value: Whether the result depends on the value of the alert.
        queries: Whether it uses the function ``query`` or ``now``.
    """

    _compiled: Compiled
    is_plain: bool
    uses_value: bool
    queries: bool

    @staticmethod
    @lru_cache(maxsize=2**12)
    def of(text: str) -> Template:
        """Return the template of a text.

        Raises:
            ValueError: The text is invalid, or uses an unsupported part of the language.
        """
        pieces = _ACTION.split(text)
        try:
            compiled, end = _sequence(deque(pieces), {name: name for name in _NAMES})
        except RecursionError:
            raise ValueError("The template is nested too deeply.") from None
        if end is not None:
            raise ValueError(f"{end} has no matching opening block. Remove it.")
        code = re.sub(QUOTED, "", " ".join(pieces[1::2]))
        uses_value, queries = (
            re.search(r"\$value|\.Value", code),
            re.search(r"(?<![\w.$])(query|now)", code),
        )
        return Template(compiled, len(pieces) == 1, bool(uses_value), bool(queries))

    def filled(
        self,
        labels: Mapping[str, str],
        value: float,
        query: Callable[[str], list[QuerySample]] | None = None,
    ) -> str:
        """Return the text for an alert or, as Prometheus does, the error that prevents it.

        >>> text = "{{ $value | humanizePercentage }} of {{ $labels.client }} fail"
        >>> Template.of(text).filled({"client": "shop"}, 0.125)
        '12.5% of shop fail'
        """
        value = float(value)
        data = Struct(Labels=labels, ExternalLabels={}, ExternalURL="", Value=value)
        variables = dict(zip(_NAMES, (data, labels, value, {}, ""), strict=True))
        return self.rendered(data, {**variables, QUERY: query})

    def rendered(self, data: Mapping[str, Any], variables: Variables) -> str:
        """Return the text for any data, which the dot stands for."""
        try:
            return str(self._compiled(data, variables))
        except (ArithmeticError, AttributeError, LookupError, TypeError, ValueError) as error:
            return f"<error expanding template: {error}>"


def _sequence(pieces: deque[str], scope: dict[str, str]) -> tuple[Compiled, Action | None]:
    """Compile texts and actions up to an ``else`` or ``end``; return that action, too."""
    parts: list[str | Compiled] = []

    def joined(dot: Any, variables: Variables) -> str:
        return "".join([p if isinstance(p, str) else text_of(p(dot, variables)) for p in parts])

    while True:
        plain = pieces.popleft()
        if "{{" in plain:
            message = f"{plain[plain.index('{{') :]!r} is not closed. Add the closing braces."
            raise ValueError(message)
        parts.append(plain)
        if not pieces:
            return joined, None
        action = Action(pieces.popleft())
        if action.word in ("else", "end"):
            return joined, action
        if action.word in ("if", "with", "range"):
            parts.append(_block(action, pieces, dict(scope)))
        elif not action.text.lstrip().startswith("/*"):
            parts.append(_statement(*action.compiled(scope)))


def _statement(targets: list[str], pipeline: Compiled) -> Compiled:
    def assign(dot: Any, variables: Variables) -> str:
        variables[targets[0]] = pipeline(dot, variables)
        return ""

    return assign if targets else pipeline


def _block(action: Action, pieces: deque[str], scope: dict[str, str]) -> Compiled:
    word = action.take()
    targets, pipeline = action.compiled(scope)
    body, end = _sequence(pieces, dict(scope))
    otherwise = _otherwise(action, end, pieces, scope)

    def block(dot: Any, variables: Variables) -> Any:
        value = pipeline(dot, variables)
        variables.update(dict.fromkeys(targets, value))
        if word == "range" and isinstance(value, str):
            raise TypeError(f"range cannot go through the text {value!r}")
        if not value:
            return otherwise(dot, variables)
        if word != "range":
            return body(value if word == "with" else dot, variables)
        texts = []
        for key, each in sorted(value.items()) if isinstance(value, dict) else enumerate(value):
            variables.update(zip(reversed(targets), (each, key), strict=False))
            texts.append(body(each, variables))
        return "".join(texts)

    return block


def _otherwise(
    opening: Action, end: Action | None, pieces: deque[str], scope: dict[str, str]
) -> Compiled:
    """Compile the rest of a block, after its first part."""
    found: Compiled | None = None
    if end is not None and end.word == "else":
        end.take()
        if end.word in ("if", "with"):
            return _block(end, pieces, scope)
        if not end.word:
            found, end = _sequence(pieces, scope)
    if end is None or end.text.strip() != "end":
        raise ValueError(f"{opening} is not closed. Add a matching {{{{ end }}}}.")
    return found or (lambda *_: "")
