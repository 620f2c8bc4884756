"""Traces of applications with language models: their agents, tools and models become services.

Start with `services`, a step on the rows of all spans. `conventions` says what the attributes of
one span mean, `reparenting` joins the spans that describe one call, `model_calls` makes the events
of models, and `description` states the totals. `langfuse` and `langsmith` read exports, whose
tables pass through `table_rows`.
"""
