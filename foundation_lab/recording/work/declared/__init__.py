"""The entities that a SimPy model declares with a span or an event, so that none is inferred.

- `entities`: finds the declared work, and decides whether it leads the results.
- `span_steps`: breaks down the time of a span.
- `span_outcomes`: flags the successful spans whose process gave up.
- `doubts`: flags the inferred journeys that need such a declaration.
"""
