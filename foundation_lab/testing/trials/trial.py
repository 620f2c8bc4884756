"""Trials: the seed, schedule and jitter of a test run, and the command that repeats it."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any, NamedTuple
from weakref import WeakKeyDictionary

from foundation_lab._shell_hints.shell import command_line, relative_path
from foundation_lab.testing.configuration import current

if TYPE_CHECKING:
    from collections.abc import Iterable

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.testing.trials.schedules import Schedule

_SPELT = re.compile(
    r"(?P<seed>-?\d+)(:(?P<schedule>[a-z]+)(:(?P<variant>\d+))?)?(~(?P<jitter>.+))?"
)

HOW = "Use SEED[:SCHEDULE[:VARIANT]][~JITTER], such as 17, 17:pct or 17:shuffle:3~0.05."


class Trial(NamedTuple):
    """The seed, schedule and jitter that identify one run of a test.

    Its string form is the argument of ``--lab-replay``: ``SEED[:SCHEDULE[:VARIANT]][~JITTER]``.

    Attributes:
        seed: The seed of every random stream.
        schedule: The order of simultaneous steps: ``fifo``, ``shuffle`` or ``pct``.
        variant: Selects another schedule for the same seed.
        jitter: Maximum random variation in each delay, as a fraction.

    Examples:
        >>> from foundation_lab.testing import Trial
        >>> trial = Trial.parse("17:pct")
        >>> trial.seed, trial.schedule
        (17, 'pct')
    """

    seed: int = 0
    schedule: str = "fifo"
    variant: int = 0
    jitter: float = 0.0

    @classmethod
    def parse(cls, text: str) -> Trial:
        """Parse a string such as ``17:pct``.

        Raises:
            ValueError: If the string is malformed.
        """
        spelt = _SPELT.fullmatch(text.strip())
        if spelt is None:
            raise ValueError(f"Invalid trial {text!r}. {HOW}")
        try:
            trial = cls(
                int(spelt["seed"]),
                spelt["schedule"] or "fifo",
                int(spelt["variant"] or 0),
                float(spelt["jitter"] or 0),
            )
        except ValueError:
            message = f"Invalid trial {text!r}: the jitter is not a number. {HOW}"
            raise ValueError(message) from None
        return trial.checked()

    def checked(self) -> Trial:
        """Validate the trial and return it.

        Raises:
            ValueError: If the schedule is unknown, or the jitter is outside [0, 1).
        """
        from foundation_lab.testing.trials.schedules import SCHEDULES  # noqa: PLC0415  (as the others)

        if self.schedule not in SCHEDULES:
            raise ValueError(
                f"Unknown schedule {self.schedule!r}. Available: {', '.join(SCHEDULES)}."
            )
        if not 0 <= self.jitter < 1:
            message = (
                f"jitter must be at least 0 and less than 1 (0.05 means 5%), got {self.jitter!r}"
            )
            raise ValueError(message)
        return self

    @property
    def explores(self) -> bool:
        """Whether the trial changes the order or the delays of a plain run."""
        return self.schedule != "fifo" or self.jitter > 0

    def __str__(self) -> str:
        """Return the text that `parse` reads."""
        text = str(self.seed)
        if self.schedule != "fifo" or self.variant:
            text += f":{self.schedule}"
        if self.variant:
            text += f":{self.variant}"
        return f"{text}~{self.jitter!r}" if self.jitter else text

    def simulation(self, *, order: Schedule | None = None, **options: Any) -> Simulation:
        """Return a simulation for this trial, with any arguments of `Simulation` but the seed.

        If passed, `order` replaces the ``fifo`` schedule.
        """
        from foundation_lab.simulation.engine import Simulation  # noqa: PLC0415  (heavy)

        if not self.explores and order is None:
            sim = Simulation(self.seed, **options)
        else:
            from foundation_lab.testing.trials.exploration import Exploration  # noqa: PLC0415  (heavy)

            sim = Exploration(
                self.seed,
                schedule=order if order and self.schedule == "fifo" else self.schedule,
                variant=self.variant,
                jitter=self.jitter,
                **options,
            )
        _TRIALS[sim] = self
        return sim


def command(test: str, trial: Trial | None = None, points: Iterable[object] = ()) -> str:
    """Return the command that repeats a test, given by its node id from the root of the project.

    There is a `trial` if the plugin controls how the test is run, and there are `points` if a
    search disturbs it.
    """
    folders = current().folders
    path, *names = test.split("::", 1)
    if folders is not None:
        root, here = folders
        path = relative_path(root / path, here).as_posix()
    how = [] if trial is None else [f"--lab-replay={'+'.join(map(str, (trial, *points)))}"]
    return command_line("pytest", "::".join([path, *names]), *how)


def command_for(test: str, sim: Simulation) -> str:
    """Return the command that repeats the run of a test with a simulation of the plugin."""
    return command(test, trial_of(sim), getattr(sim.disturber, "replay_words", ()))


def trial_of(sim: Simulation) -> Trial:
    """Return the trial that created a simulation, or else a plain one with its seed."""
    return _TRIALS.get(sim) or Trial(sim.seed)


_TRIALS: WeakKeyDictionary[Simulation, Trial] = WeakKeyDictionary()
