"""Expectations, which assert that certain events do or do not occur within a virtual timeout.

Start with `expectations`, which defines the public functions.

- `block`: the base class of the context managers that they return.
- `expected_event`: matches events.
- `whole_spans`: takes each span once in counts and sequences.
- `failure_message`: explains a failure.
"""
