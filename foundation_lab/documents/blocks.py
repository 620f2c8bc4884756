"""The blocks that documents are made of. Every format renders these, and nothing else."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field, replace
from enum import Enum, auto
from typing import TYPE_CHECKING, Any, Final, Literal, NamedTuple, TypeAlias

from foundation_lab.charts.names import NameStyles
from foundation_lab.documents.table import Table
from foundation_lab.prose import code, sentence, sentences, statement_of, statements_of
from foundation_lab.telemetry.masking import shown_text

if TYPE_CHECKING:
    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.charts.page.graphic import Graphic
    from foundation_lab.documents.cells import Tone

METHOD_TITLE: Final = "How to read this"

_MOST_FIGURES: Final = 4


class Role(Enum):
    """What a paragraph is for, which decides how each format sets it apart."""

    HEADLINE = auto()
    TEXT = auto()
    CAUTION = auto()
    ADVISORY = auto()
    FOOTER = auto()
    """Small print that stays where it is."""
    METHOD = auto()
    """How to read the figures. A document says this once, at its end; see `order`."""


@dataclass(frozen=True)
class Context:
    """What was run, as the line above a verdict.

    Attributes:
        subject: The name of the model or the data, as plain text. It may be empty.
        facts: A few words each, such as ``seed 7``.
        names: The colours and labels of the names in the blocks that follow.

    >>> Context("shop", ["seed 7", "", "100 s simulated"]).text
    '`shop` · seed 7 · 100 s simulated'
    """

    subject: str
    facts: Sequence[str] = ()
    names: NameStyles = field(default_factory=NameStyles, repr=False)

    @property
    def text(self) -> str:
        """The line, with the markup of a sentence."""
        parts = [self.subject and code(self.subject), *self.facts]
        return shown_text(" · ".join(filter(None, parts)))


class KeyFigure(NamedTuple):
    """A number that is shown large.

    Attributes:
        label: What it measures, with names in backticks.
        value: The number with its unit, as a `Formatter` writes it.
        reference: What to compare it with, such as ``from 15.9 ms`` or ``of 5,956``.
        tone: Whether it is good or bad news, if that is established.
        mark: A sign or word in the colour of the tone, before the reference; see `cells.movement`.
    """

    label: str
    value: str
    reference: str = ""
    tone: Tone | None = None
    mark: str = ""


@dataclass(frozen=True)
class KeyFigures:
    """The figures behind a verdict, the most important first.

    >>> KeyFigures([KeyFigure("runs", "6"), KeyFigure("failed", "2", "of 90", "bad")]).text
    'Failed: 2 (of 90) · Runs: 6'
    """

    figures: Sequence[KeyFigure] = ()

    @property
    def shown(self) -> list[KeyFigure]:
        """Up to four of them, with harm first and capitalised labels."""
        first = sorted(self.figures[:_MOST_FIGURES], key=lambda each: each.tone != "bad")
        return [each._replace(label=_capitalised(each.label)) for each in first]

    @property
    def text(self) -> str:
        """All in one line, with the markup of a sentence."""
        parts = []
        for each in self.shown:
            reference = " ".join(filter(None, [each.mark, each.reference]))
            parts.append(f"{each.label}: {each.value}" + (reference and f" ({reference})"))
        return shown_text(" · ".join(parts))


@dataclass(frozen=True)
class Paragraph:
    """Text that we wrote. Its only markup is a name in backticks; see `prose`.

    Attributes:
        clauses: Each becomes a sentence, except that a headline is shown as it is.
        role: What they are for.

    >>> Paragraph(["`db` is full", "", "3 requests failed"]).text
    '`db` is full. 3 requests failed.'
    """

    clauses: Sequence[str]
    role: Role = Role.TEXT

    @property
    def text(self) -> str:
        """The clauses as one text. Formats omit a paragraph that has none."""
        if self.role is Role.HEADLINE:
            return shown_text(" ".join(filter(None, self.clauses)))
        return shown_text(sentences(self.clauses))


@dataclass(frozen=True)
class Prose:
    """Markdown that the author of a report wrote, and the definitions of its reference links."""

    source: str
    references: Mapping[str, Any] = field(default_factory=dict)


@dataclass(frozen=True)
class Listing:
    """Text that is shown exactly as it is, such as a command or a test to copy."""

    text: str


class Markup(NamedTuple):
    """HTML from another library that has been made safe, and the scripts that it needs."""

    html: str
    scripts: tuple[str, ...] = ()


@dataclass(frozen=True)
class Figure:
    """Something that only a browser can show.

    Attributes:
        draw: Computes it. Other formats do not call this, so they do not pay for it.
        fallback: What those formats show in its place.
    """

    draw: Callable[[], Chart | Graphic | Markup | None]
    fallback: Sequence[Block] = ()


@dataclass(frozen=True)
class Section:
    """Blocks that belong together, under a title that may be empty.

    Attributes:
        title: Plain text.
        blocks: The content.
        anchor: The name by which a link can refer to it in a page.
        is_folded: Whether a browser hides the content until the title is clicked.
        tone: Whether the section gives good or bad news, if it is a verdict.
        is_authors: Whether the author of a report supplied it.
    """

    title: str
    blocks: Sequence[Block]
    _: KW_ONLY
    anchor: str = ""
    is_folded: bool = False
    tone: Literal["good", "bad", "neutral"] | None = None
    is_authors: bool = False


Block: TypeAlias = Section | Context | Paragraph | KeyFigures | Prose | Listing | Table | Figure


def for_readers(blocks: Sequence[Block]) -> list[Block]:
    """Return blocks without the advice of their `Note`s, for readers who cannot run code."""
    return list(map(_for_readers, blocks))


def without_figures(blocks: Sequence[Block]) -> Iterator[Block]:
    """Yield blocks with each figure replaced by its fallback. Sections are not entered."""
    for block in blocks:
        if isinstance(block, Figure):
            yield from without_figures(block.fallback)
        else:
            yield block


def without_repeats(blocks: Iterable[Block], stated: set[str]) -> list[Block]:
    """Return blocks without the headlines and cautions that were `stated`, and add the others."""
    kept: list[Block] = []
    for block in blocks:
        if isinstance(block, Section):
            kept.append(replace(block, blocks=without_repeats(block.blocks, stated)))
        elif isinstance(block, Paragraph) and block.role not in {Role.FOOTER, Role.METHOD}:
            text = " ".join(sentence(statement_of(clause)) for clause in block.clauses)
            if text not in stated or block.role is Role.TEXT:
                kept.append(block)
            stated.add(text)
        else:
            kept.append(block)
    return kept


def _capitalised(label: str) -> str:
    """Return a label with a capital, unless it begins with a metric such as ``p99``."""
    return label[:1].upper() + label[1:] if label[:2].isalpha() else label


def _for_readers(block: Block) -> Block:
    match block:
        case Paragraph():
            return replace(block, clauses=statements_of(block.clauses))
        case Table():
            return replace(block, notes=statements_of(block.notes))
        case Section():
            return replace(block, blocks=for_readers(block.blocks))
        case _:
            return block
