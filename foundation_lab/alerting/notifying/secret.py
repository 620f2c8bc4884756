"""Secrets that are read from the environment or a file and never printed."""

from __future__ import annotations

import codecs
import os
import re
from pathlib import Path
from typing import NoReturn


class Secret:
    """A text that must not be printed, such as a token or the URL of a webhook.

    `repr` and `str` name its origin. Notifiers accept a secret wherever they accept a text.

    A secret never appears in a message, log, result, recording or report. If the secret is a URL,
    only its host is shown.

    Args:
        value: The text. Line ends after it are removed.
        origin: Where the text comes from, for messages.

    Raises:
        ValueError: The text is empty or has several lines.

    Examples:
        >>> from foundation_lab.alerting import Secret
        >>> "hunter2" in repr(Secret("hunter2"))
        False
    """

    __slots__ = ("_value", "origin")

    def __init__(self, value: str, origin: str = "a text") -> None:
        self._value = value.rstrip("\r\n")
        self.origin = origin
        if not self._value.strip():
            raise ValueError(f"The secret from {origin} is empty")
        if re.search(r"[\r\n]", self._value):
            raise ValueError(
                f"The secret from {origin} contains a line break. It must be a single line."
            )

    @classmethod
    def from_env(cls, name: str) -> Secret:
        """Return the value of an environment variable.

        Raises:
            ValueError: The variable is not set or empty.
        """
        value = os.environ.get(name)
        if value is None:
            raise ValueError(f"The environment variable {name} is not set. Set it to the secret.")
        return cls(value, f"the environment variable {name}")

    @classmethod
    def from_file(cls, path: str | Path) -> Secret:
        """Return the content of a file.

        Raises:
            ValueError: The file cannot be read, is not Unicode, is empty or has several lines.
        """
        try:
            content = Path(path).expanduser().read_bytes()
            is_of_powershell = content.startswith(codecs.BOM_UTF16_LE)
            value = content.decode("utf-16" if is_of_powershell else "utf-8-sig")
        except OSError as error:
            raise ValueError(f"Cannot read the secret from {path}: {error.strerror}") from None
        except UnicodeDecodeError:
            raise ValueError(f"The secret in {path} is not valid UTF-8.") from None
        return cls(value, f"the file {path}")

    def reveal(self) -> str:
        """Return the text."""
        return self._value

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Secret) and self._value == other._value

    def __hash__(self) -> int:
        return hash(self._value)

    def __repr__(self) -> str:
        return f"<Secret from {self.origin}>"

    def __reduce__(self) -> NoReturn:
        raise TypeError("A Secret cannot be copied or pickled. Load it again where it is needed.")


def revealed(text: str | Secret) -> str:
    """Return a text that may be a secret."""
    return text.reveal() if isinstance(text, Secret) else text
