"""The user's call, so that a message can show a corrected one that runs as pasted."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

from foundation_lab.errors import users_frame
from foundation_lab.recording.frames import dataframes


class UserCall(NamedTuple):
    """The name of an analysis, its first argument, and whether `window` was passed."""

    analysis: str = "percentiles"
    data: Any = None
    has_windows: bool = False

    @property
    def describes_distribution(self) -> bool:
        """Whether the analysis only summarises the values, rather than searching for an effect."""
        return self.analysis in {"percentiles", "histogram"}

    @property
    def ignores_order(self) -> bool:
        """Whether the result describes all values together, regardless of their times."""
        return self.describes_distribution and not self.has_windows

    @property
    def is_pandas(self) -> bool:
        """Whether code should be written for pandas rather than polars."""
        frames = self.data.values() if isinstance(self.data, Mapping) else [self.data]
        return all(map(dataframes.is_pandas, frames))

    @property
    def variable(self) -> str:
        """The caller's name for the data, or ``df`` if it has none.

        A fixed name would silently refer to another dataframe in many notebooks.
        """
        frame, _ = users_frame()
        variables = {**frame.f_globals, **frame.f_locals}
        names = (name for name, value in variables.items() if value is self.data)
        return next((name for name in names if name[:1].isalpha()), "df")  # not IPython's `_`

    @property
    def frame_variable(self) -> str:
        """The name to use for a single dataframe."""
        return "df" if isinstance(self.data, Mapping) else self.variable

    def with_arguments(self, arguments: Mapping[str, str]) -> str:
        """Return the call with keyword arguments, whose values are source code."""
        keywords = (f"{name}={value}" for name, value in arguments.items())
        return f"lab.{self.analysis}({', '.join([self.variable, *keywords])})"
