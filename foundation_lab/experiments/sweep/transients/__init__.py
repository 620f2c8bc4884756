"""Finds the initial transient that the runs of a sweep share, for `analytics.warm_up`.

Start with `api`.

- `curves`: each stream's mean latency over the course of one run.
- `rule`: decides where the curves of several seeds level off.
- `wording`: the headline and the cautions.
"""
