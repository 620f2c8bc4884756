"""The pytest plugin, which provides a simulation fixture and expectations bound to it.

```python
@pytest.mark.lab(seed=7)
def test_the_breaker_opens_after_three_failures(sim, assert_event):
    breaker = CircuitBreaker(sim, "payments", failure_threshold=3)
    with assert_event("circuit_breaker.state_change", to="open"):
        sim.process(three_failing_calls(breaker))
```

`sim` is a new `Simulation` named after the test. Its seed comes from the closest
``@pytest.mark.lab(seed=...)`` marker or else from ``--lab-seed``, and defaults to 0. ``seeds=200``
or ``--lab-seeds 200`` reruns the test with 200 seeds. When a test passes, the plugin checks
invariants and looks for leaks. When it fails, the report shows the seed, the virtual time, the
blocked processes and the most recent events.

Tests that use none of the fixtures or checks are unaffected, and other modules are imported on
first use. Start with `fixtures`, then read `running`.
"""

from __future__ import annotations

from foundation_lab.testing.plugin.comparisons import pytest_assertrepr_compare
from foundation_lab.testing.plugin.fixtures import (
    bound_fixtures,
    clock,
    events,
    pytest_itemcollected,
    sim,
    virtual_time,
)
from foundation_lab.testing.plugin.imports import (
    pytest_addhooks,
    pytest_collection_finish,
)
from foundation_lab.testing.plugin.options import (
    pytest_addoption,
    pytest_configure,
    pytest_load_initial_conftests,
)
from foundation_lab.testing.plugin.running import (
    pytest_hide_our_frames,
    pytest_runtest_makereport,
    pytest_runtest_protocol,
    pytest_runtest_setup,
    pytest_terminal_summary,
)

__all__ = [
    "clock",
    "events",
    "pytest_addhooks",
    "pytest_addoption",
    "pytest_assertrepr_compare",
    "pytest_collection_finish",
    "pytest_configure",
    "pytest_hide_our_frames",
    "pytest_itemcollected",
    "pytest_load_initial_conftests",
    "pytest_runtest_makereport",
    "pytest_runtest_protocol",
    "pytest_runtest_setup",
    "pytest_terminal_summary",
    "sim",
    "virtual_time",
]

globals().update(bound_fixtures())
