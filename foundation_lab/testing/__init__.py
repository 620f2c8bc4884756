"""Tools for testing in virtual time: expectations, waits, properties and a pytest plugin.

Start with `expecting/expectations`.

- `waiting`: runs a simulation until a condition holds.
- `monitoring`: checks properties of a whole run.
- `histories`: checks that what clients observe is linearizable.
- `races`: searches for race conditions.
- `trials`: the seed and the schedule of one run of a test.
- `clocks`: decides whether an assertion waits on a virtual or a real clock.
- `vacuity`: warns about checks that could not have failed.
- `plugin`, `pytest_runs`: make all of this available in pytest.

pytest imports this package on every run, so the import must stay cheap. The public names listed in
`__init__.pyi` are loaded on first use.
"""

from foundation_lab._interface.lazy_names import lazy_names

__getattr__, __dir__, __all__ = lazy_names(__name__, __file__)
