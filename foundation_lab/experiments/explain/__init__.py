"""`lab.explain`: the story of a violated invariant. Start with `api`.

- `problem`: which violation or exception is explained.
- `replay`: the reruns, which watch `copies` of the agents' `state` and find the needed faults.
- `history`: the events and the changes of state, grouped into the agents' turns.
- `causes`: the few turns that led to the violation. It follows the `links` of messages and the
  `flow` of values through the `contents` of turns, keeps to the keys that are the `subject`, and
  adds the `strikes` of faults.
- `wording`: their rows, without secrets. `diagram` draws these, and `result` shows them.
"""
