"""``--lab-strict``, which also fails a test for the doubts that are not certain.

These are ordinary warnings from anywhere in the package, so strict mode intercepts them on their
way to the user. The module `doubts` says which ones a test counts as expecting.
"""

from __future__ import annotations

import warnings
from functools import partial
from operator import not_
from typing import TYPE_CHECKING, Any

from foundation_lab.errors import DoubtfulResult, is_notice
from foundation_lab.testing.plugin.doubts import Doubts, is_among

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable


class Strict(Doubts):
    """The hooks of strict mode.

    Args:
        is_audit: Whether even the warnings that are only notices fail a test.
    """

    def __init__(self, *, is_audit: bool) -> None:
        super().__init__()
        self._is_audit = is_audit
        option = "--lab-audit" if is_audit else "--lab-strict"
        self.rule = f"{option} fails a test for such warnings."

    def _watch(self) -> None:
        super()._watch()
        self._wrap("showwarning", self._collect_if_shown)
        # Python calls this just before `showwarning`, and applications leave it alone.
        self._wrap("_showwarnmsg", self._collect_if_diverted)

    def _wrap(self, name: str, wrapper: Callable[..., None]) -> None:
        original = getattr(warnings, name)
        setattr(warnings, name, partial(wrapper, original))
        self._watching.callback(setattr, warnings, name, original)

    def _collect_if_shown(
        self,
        show: Callable[..., None],
        message: object,
        category: type[Warning],
        filename: str,
        lineno: int,
        *more: Any,
        **named: Any,
    ) -> None:
        self._collect(message, category, f"{filename}:{lineno}")
        show(message, category, filename, lineno, *more, **named)

    def _collect_if_diverted(
        self, show: Callable[..., None], warning: warnings.WarningMessage
    ) -> None:
        if self._is_diverted():
            self._collect(warning.message, warning.category, f"{warning.filename}:{warning.lineno}")
        show(warning)

    def _collect(self, message: object, category: type[Warning], place: str) -> None:
        if issubclass(category, DoubtfulResult) and (self._is_audit or not is_notice(message)):
            self._note(message, category, place)

    def _see_filters(
        self, added: Iterable[Any], matches_all: Callable[[Any], object] = not_
    ) -> None:
        """Also let doubts through the blanket filters, but not through other ``ignore``s.

        With ``ignore::UserWarning`` in front, and ``ignore:Objectives`` behind it, the filters
        become ``ignore:Objectives``, ``always::DoubtfulResult``, ``ignore::UserWarning``.
        """
        super()._see_filters(added, matches_all)
        filters: Any = warnings.filters
        is_blanket = [is_among(each, self._blanket_filters) for each in filters]
        first = [*is_blanket, True].index(True)
        shadowed = filters[first:]
        filters[first:] = [
            each
            for each in shadowed
            if each[0] == "ignore" and not is_among(each, self._blanket_filters)
        ]
        warnings.simplefilter("always", DoubtfulResult, append=True)
        filters += [each for each in shadowed if each not in filters]
