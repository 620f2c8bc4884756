"""Reads the text of any file that the package writes, through its compression and encodings."""

import html
import io
import re
import zipfile
import zlib
from base64 import b64decode
from urllib.parse import unquote

import polars as pl


def text_in(content):
    """Return all the text that a reader could get out of some bytes."""
    if content.startswith(b"PK"):
        with zipfile.ZipFile(io.BytesIO(content)) as archive:
            return "\n".join(text_in(archive.read(name)) for name in archive.namelist())
    if content.startswith(b"PAR1"):
        return f"{pl.read_parquet(content).rows()}\n{content.decode('latin-1')}"
    if content.startswith(b"%PDF"):
        return _text_in_pdf(content)
    if content.startswith(b"\x1f\x8b"):
        return text_in(zlib.decompress(content, wbits=31))
    text = content.decode(errors="replace")
    encoded = re.findall(r"[A-Za-z0-9+/]{100,}", text)
    decoded = [text_in(b64decode(each[: len(each) // 4 * 4])) for each in encoded]
    return "\n".join([text, unquote(html.unescape(text)), *decoded])


def _text_in_pdf(content):
    """Decode the glyphs of all pages with the table of each font; one of the results is right."""
    packed = re.findall(rb"(?s)/FlateDecode[^>]*>>\s*stream\r?\n(.*?)endstream", content)
    streams = "\n".join(zlib.decompress(each).decode("latin-1") for each in packed)
    glyphs = re.findall("....", "".join(re.findall(r"<(\w+)> Tj", streams)))
    texts = []
    for table in re.findall(r"(?s)endcodespacerange(.*?)endcmap", streams):
        letters = {}
        for first, last, letter in re.findall(r"(?m)^<(\w{4})> (?:<(\w{4})> )?<(\w{4})>$", table):
            for offset, glyph in enumerate(range(int(first, 16), int(last or first, 16) + 1)):
                letters[glyph] = chr(int(letter, 16) + offset)
        texts.append("".join(letters.get(int(glyph, 16), " ") for glyph in glyphs))
    return "\n".join(texts)
