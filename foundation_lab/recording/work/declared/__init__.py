"""The entities that a SimPy model declares with a span or an event, so that none is inferred.

- `entities`: finds the declared work, and decides whether it leads the results.
- `span_steps`: breaks down the time of a span.
- `doubts`: flags the inferred journeys that need such a declaration.
"""
