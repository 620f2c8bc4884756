"""The order in which a document is read, whichever results it was put together from."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from foundation_lab.documents.blocks import Context, KeyFigures, Paragraph, Role, Section

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.documents.blocks import Block


def in_reading_order(blocks: Sequence[Block]) -> list[Block]:
    """Return blocks with one context first, one row of key figures, and the method once.

    The method ends the visible part, and so precedes an appendix. What is folded away keeps the
    part of its method that was not stated. An author's sections stay whole.
    """
    last = len(blocks)
    folded = (at for at, block in enumerate(blocks) if _is_appendix(block))
    end = next(folded, last)
    found = _Found()
    body = list(found.without_shared_parts(blocks[:end], is_folded=False))
    rest = list(found.without_shared_parts(blocks[end:], is_folded=True))
    method = [Paragraph(list(found.method), Role.METHOD)] if found.method else []
    return [*filter(None, [found.context]), *body, *method, *rest]


def _is_appendix(block: Block) -> bool:
    return isinstance(block, Section) and block.anchor == "appendix"


@dataclass
class _Found:
    """The parts that a document has only once, as far as it has been read."""

    context: Context | None = None
    has_figures: bool = False
    method: dict[str, None] = field(default_factory=dict)

    def without_shared_parts(self, blocks: Sequence[Block], *, is_folded: bool) -> Iterator[Block]:
        for block in blocks:
            match block:
                case Section(is_authors=False):
                    hides = is_folded or block.is_folded
                    own = self.without_shared_parts(block.blocks, is_folded=hides)
                    yield replace(block, blocks=list(own))
                case Context():
                    self.context = self.context or block
                case KeyFigures() if self.has_figures or is_folded:
                    pass
                case KeyFigures():
                    self.has_figures = bool(block.figures)
                    yield block
                case Paragraph(role=Role.METHOD) if is_folded:
                    new = [clause for clause in block.clauses if clause not in self.method]
                    yield Paragraph(new, Role.FOOTER)
                case Paragraph(role=Role.METHOD):
                    self.method |= dict.fromkeys(filter(None, block.clauses))
                case _:
                    yield block
