"""`lab.breakdown`, which splits the end-to-end latency of a stream's journeys by stage.

Start with `api`.

- `selection`: chooses the streams.
- `stages`: averages the critical paths of typical and of slow journeys.
- `steps`: follows the critical path of one journey. For SimPy models, see
  `recording.entities.steps` instead.
- `tree`: arranges the calls, sessions and waits of a journey as a tree.
- `waits`: finds the intervals that work spent waiting.
"""
