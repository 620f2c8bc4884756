"""The sentences that a documented table is displayed with."""

from foundation_lab.documents.blocks import Paragraph
from foundation_lab.documents.frames import blocks_of


def caption_of(result):
    texts = [block.text for block in blocks_of(result, 1) if isinstance(block, Paragraph)]
    return " ".join(filter(None, texts))
