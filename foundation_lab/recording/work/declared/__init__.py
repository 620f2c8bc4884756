"""The work that users declare with a span or an event.

- `span_table`: lists all spans with their parents.
- `span_tree`: follows the critical path through the spans of an application.
- `open_spans`: lists the spans that are in flight.

The other modules are for the entities of a SimPy model:

- `entities`: finds the declared work, and decides whether it leads the results.
- `span_steps`: breaks down the time of a span.
"""
