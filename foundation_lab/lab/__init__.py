"""The high-level API, from telemetry to a tested cure.

1. `read` telemetry as a `Recording`, or `collect` it from a running application.
2. `investigate` what broke, and which service explains it.
3. `learn` a `Model` of the system, and `check` it against another period.
4. `run` the model, a scenario or a simulation; `sweep`, `find` and `sensitivity` try many settings
   and seeds. `impact` measures what each fault did. `record` records any SimPy model.
5. `backtest` the rules of `read_rules`; `reproduce` a run, or `feed_events` of it to handlers.
6. `gate` a change in CI: the objectives must hold with several seeds.
7. Explore a run or a sweep with `percentiles`, `trends`, `correlations` and `anomalies`;
   `breakdown` shows where the time goes.
8. `plot` any result, and `report` a run, a sweep or a comparison. `load` opens a saved one.

The names are listed in `__init__.pyi` and loaded on first use. Start reading at `running`.
"""

from foundation_lab._interface.lazy_names import lazy_names


def _frames_by_guess() -> dict[str, str]:
    from foundation_lab.summary.tables import frames  # noqa: PLC0415  (imports polars)

    return frames.frames_by_guess()


__getattr__, __dir__, __all__ = lazy_names(
    __name__,
    __file__,
    suggested="reporting.charts reporting.views analytics testing",
    expressions=_frames_by_guess,
)
