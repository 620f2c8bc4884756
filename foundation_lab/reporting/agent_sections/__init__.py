"""The sections of a report that cover agents.

Start with `findings`, which produces the text and the key figures. The chart of sessions over time
is in `foundation_lab.reporting.recording_charts.agents`.

- `idle_agents`: finds agents that do nothing.
- `tables`: statistics per protocol and per agent.
- `example`: draws the most informative session.
- `models`: token counts and failed calls of language models.
"""
