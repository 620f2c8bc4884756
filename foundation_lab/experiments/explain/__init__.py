"""`lab.explain`: the story of a violated invariant. Start with `api`.

- `problem`: which violation or exception is explained.
- `replay`: the reruns, which watch the agents' `state` and find the faults that are needed.
- `history`: the events and the changes of state, grouped into the agents' turns.
- `causes`: the few turns that led to the violation.
- `wording`: their rows, without secrets. `diagram` draws these, and `result` shows them.
"""
