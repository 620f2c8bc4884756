"""Matchers in an ``alertmanager.yml``, with the meaning that they have in Alertmanager.

Alertmanager has two grammars. The classic one prevails wherever it accepts a text; since version
0.27 a second one also allows any name for a label.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import Final

from foundation_lab.alerting.on_events.alert import matchers, unescaped
from foundation_lab.telemetry.promql.selector import Matcher

_QUOTED: Final = r'"(?:[^"\\]|\\.)*+"'
_CLASSIC = re.compile(
    rf"""\s*(?P<name>[a-zA-Z_:][a-zA-Z0-9_:]*)\s*(?P<operator>=~|!~|!=|=)\s*
        (?P<value>{_QUOTED}\s*|(?:[^",\\]|\\[^,]?)*+)(?:,\s*|\Z)""",
    re.VERBOSE | re.DOTALL,
)
_QUOTED_NAME = re.compile(rf"\s*\{{?\s*({_QUOTED})\s*(=~|!~|!=|=)\s*({_QUOTED})\s*\}}?\s*")
_OPERATORS: Final = ("=", "!=", "=~", "!~")
"""In the order in which Alertmanager sorts them."""


def all_matchers(
    texts: Iterable[str], equal: Mapping[str, str], like: Mapping[str, str]
) -> list[Matcher]:
    """Return the matchers of the keys ``matchers``, ``match`` and ``match_re``.

    They are sorted and written as in the key of a group in Alertmanager.

    Raises:
        ValueError: A text is not a matcher, or a regular expression is invalid.
    """
    found = [each for text in texts for each in matchers_in(text)]
    found += matchers(equal)
    found += [Matcher(name, "=~", f"^(?:{text})$") for name, text in like.items()]
    return sorted(found, key=lambda each: (each.name, each.value, _OPERATORS.index(each.operator)))


def matchers_in(text: str) -> list[Matcher]:
    """Return the matchers in an entry of ``matchers``; errors as in `all_matchers`."""
    found = classic_matchers(text)
    if found is not None:
        return found
    if quoted := _QUOTED_NAME.fullmatch(text):
        return [Matcher(unescaped(quoted[1][1:-1]), quoted[2], unescaped(quoted[3][1:-1]))]
    return list(matchers(text))


def classic_matchers(text: str) -> list[Matcher] | None:
    """Return the matchers in a text of the classic grammar; ``None`` for any other text.

    That grammar removes a brace at either end, even if there is none at the other.
    """
    inner = text.removeprefix("{").removesuffix("}").strip()
    found, position = [], 0
    while position < len(inner):
        one = _CLASSIC.match(inner, position)
        if one is None:
            return None
        value = one["value"].strip()
        value = value[1:-1] if value.startswith('"') else value
        found.append(Matcher(one["name"], one["operator"], unescaped(value)))
        position = one.end()
    return found
