"""`lab.breakdown`, which splits the end-to-end latency of a stream's journeys by stage.

Start with `api`.

- `selection`: chooses the streams.
- `stages`: averages the critical paths of typical and of slow journeys.
- `steps`: follows the critical path of one journey. For SimPy models, see
  `recording.simpy_processes.steps` instead, and for applications
  `recording.work.declared.span_tree`.
- `tree`: arranges the `nodes` of a journey, such as calls and messages, as a tree.
- `scopes`: finds the call or handler whose code emitted an event.
- `waits`: finds the intervals that calls spent waiting.
- `exchanges`: finds the messages between agents that were waited for.
- `doubts`: names the stages whose waiting and service cannot be separated.
- `lost_parents`: flags the spans of threads that did not inherit their parent.
- `wording`: the headline and footer.
"""
