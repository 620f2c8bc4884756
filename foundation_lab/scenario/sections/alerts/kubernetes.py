"""Finds rule files and configurations of Alertmanager inside resources of Kubernetes."""

from __future__ import annotations

import re
from base64 import b64decode
from collections.abc import Iterable, Iterator
from contextlib import suppress

from foundation_lab.scenario.yaml.document import Document, read_documents


def unpacked(documents: Iterable[Document], key: str) -> Iterator[Document]:
    """Yield each document, the items of a list, and the files with a top-level `key` in them.

    Such files are the entries of a ``ConfigMap`` or a ``Secret``.
    """
    for document in documents:
        yield document
        if isinstance(items := document.data.get("items"), list):
            numbers = (number for number, each in enumerate(items) if isinstance(each, dict))
            yield from unpacked((document.part("items", number) for number in numbers), key)
        for name, text in _files(document):
            if re.search(rf"""^(\{{\s*)?["']?{key}["']?\s*:""", text, re.MULTILINE):
                yield from read_documents(text, name=f"{document.name} ({name})")


def _files(document: Document) -> Iterator[tuple[str, str]]:
    for part in ("stringData", "data"):
        files = document.data.get(part)
        encoded = part == "data" and document.data.get("kind") == "Secret"
        for name, text in files.items() if isinstance(files, dict) else ():
            with suppress(ValueError):  # a binary entry
                yield name, b64decode(str(text)).decode() if encoded else str(text)
