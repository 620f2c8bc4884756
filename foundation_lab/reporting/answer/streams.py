"""The subject of a clause: one client, queue or protocol by its name, or a whole kind of work."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from foundation_lab.recording.work.kinds import words_for, work_named, work_of
from foundation_lab.reporting.answer.wording import LISTED

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.recording.work.kinds import Kind, Work
    from foundation_lab.reporting.views.evidence import Evidence


class Subject(NamedTuple):
    """The work of the stream `group`, or all work of its kind if that is ``None``."""

    kind: Kind
    group: str | None = None

    @property
    def words(self) -> str:
        """This work in a sentence, such as ``messages of jobs``."""
        return words_for(self.kind, self.group)

    def counted(self, count: int) -> str:
        """Return a number with the words, such as ``1,200 messages of jobs``."""
        return self.kind.counted(count) + self.words.removeprefix(self.kind.plural)


def whole_of(evidence: Evidence, kind: Kind) -> Subject:
    """Return all work of a kind; if that is one stream beside other work, it has its name."""
    if evidence.is_searched or len(work_of(evidence.recording)) == 1:
        return Subject(kind)
    groups = work_named(evidence.recording, kind.name).groups
    return Subject(kind, groups[0] if len(groups) == 1 else None)


def subjects_of(evidence: Evidence, work: Work, groups: Sequence[str]) -> list[Subject]:
    """Return some streams of a kind of work, or the whole kind if they are too many to list."""
    if evidence.is_searched or len(groups) > LISTED or (groups and len(work.groups) == 1):
        return [whole_of(evidence, work.kind)]
    return [Subject(work.kind, group) for group in groups]
