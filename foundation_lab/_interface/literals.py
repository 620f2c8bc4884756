"""Writes values as source code, for the lines that cautions and errors suggest."""

import json


def literal(value: object) -> str:
    """Return the source code for a string, a number or a list of them."""
    return json.dumps(value, ensure_ascii=False, default=str).replace("`", r"\x60")
