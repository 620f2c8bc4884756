"""Recognises a scenario that is passed as a dict or as YAML text, instead of as a file.

Every model is checked here, so this module imports nothing that is slow to load.
"""

from __future__ import annotations

import os
from collections.abc import Mapping


def is_inline(given: object) -> bool:
    """Return whether an argument is the content of a scenario.

    >>> is_inline({"name": "shop"}), is_inline('{"name": "shop"}'), is_inline("shop.yaml")
    (True, True, False)
    """
    if not isinstance(given, str):
        return isinstance(given, Mapping) and not callable(given)
    text = given.strip()
    is_text = "\n" in text or (text.startswith("{") and text.endswith("}"))
    return is_text and not os.path.exists(given)  # noqa: PTH110  (`Path.exists` may raise)
