"""What all `lab` analyses share: reading the input, applying filters, and building the result.

The analyses themselves are in `analytics.analyses`. A single run is treated as a sweep with one
seed, so sweeps need no separate code path. An analysis imports what it needs from this package,
and not from its modules. Start with `dispatch`.

- `dispatch`: applies an analysis to a run, a dict of runs, a sweep or a dataframe.
- `query`: the arguments of an analysis, and the scope of its data.
- `source`: wraps one run or dataframe and applies the user's filters.
- `frame_source`: reads a dataframe as requests or as time series.
- `user_call`: writes code for cautions, with the user's own names and library.
- `subjects`: splits a source into the streams, groups or series that get one row each.
- `replicates`: reduces a run to its work, or to tallies if a sweep is very large.
- `survey`: describes all runs, and assembles a result.
- `wording`: the phrases, footers and caveats that several analyses use.
- `result`: the `Analysis` class.
- `plot`, `plot_curves`: its plots, by row and over time.
"""

# The names for analyses are listed in `__init__.pyi` and loaded on first use.

from foundation_lab._interface.lazy_names import lazy_names

__getattr__, __dir__, __all__ = lazy_names(__name__, __file__)
