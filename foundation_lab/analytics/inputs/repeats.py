"""What a function found in each run of a sweep, and the frame that combines it."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Generic, TypeVar

import polars as pl

from foundation_lab.analytics.results.captions import described
from foundation_lab.units.formatting import count_text

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.inputs.runs import AcrossSeeds

Found = TypeVar("Found")


@dataclass(frozen=True)
class Repeats(Generic[Found]):
    """What a function found in the runs of a sweep.

    Attributes:
        name: The name of the sweep's model.
        by_setting: For each setting, what was found by seed, in the order of the seeds.
        labels: The name of each setting. It is empty if the sweep has no other.
        settings: The varied parameters, with a row for each setting.
        cautions: Which runs are missing or broken, and whether the seeds can show a spread.
    """

    name: str
    by_setting: list[dict[int, Found]]
    labels: list[str]
    settings: pl.DataFrame
    cautions: tuple[str, ...]

    @property
    def every(self) -> list[Found]:
        """What was found in all runs, whatever their setting."""
        return [found for by_seed in self.by_setting for found in by_seed.values()]

    def result(self, places: Sequence[int], rows: pl.DataFrame, about: AcrossSeeds) -> pl.DataFrame:
        """Return rows behind the values of their settings, with a caption that names the seeds.

        Args:
            places: For each row, the position of its setting.
            rows: The figures across seeds.
            about: What they show.
        """
        positions = pl.Series(places, dtype=pl.UInt32)
        varied = [
            column[positions].alias("setting." * (column.name in rows.columns) + column.name)
            for column in self.settings
        ]
        if about.main_columns:
            names = [column.name for column in varied]
            about = replace(about, main_columns=(*names, *about.main_columns))
        about = replace(
            about,
            rows="; ".join(filter(None, [self._basis, about.rows])),
            cautions=tuple(dict.fromkeys([*self.cautions, *about.cautions])),
            settings=tuple(self.labels[place] for place in places),
        )
        return described(pl.DataFrame([*varied, *rows]), about)

    @property
    def _basis(self) -> str:
        """Words such as ``10 seeds of shop``."""
        counts = [len(by_seed) for by_seed in self.by_setting]
        text = count_text(max(counts), "seed")
        if min(counts) < max(counts):
            text = f"{min(counts):,} to {text}"
        if len(counts) > 1:
            text += f" for each of {len(counts):,} settings"
        return f"{text} of {self.name}"
