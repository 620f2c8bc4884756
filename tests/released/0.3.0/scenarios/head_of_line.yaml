# yaml-language-server: $schema=scenario.schema.json
name: head_of_line
description: >
  How long do requests to an event loop wait when one in a hundred needs a long computation? The
  loop serves 60 requests per second with 1 ms of computation each, but one in a hundred computes
  for a third of a second and blocks the loop. The loop is busy for a quarter of the time, and the
  median latency is as expected, but the requests behind a long computation wait for it. Several
  loops make such waits rarer, and threads that share the processor make them short. If the long
  computations run elsewhere, there are none.
seed: 29
horizon: 300

services:
  node:
    kind: event_loop
    steps:
      - cpu: {kind: mixture, parts: [[99, 0.001], [1, 0.333]]}

workloads:
  web:
    arrivals: {kind: poisson, rate: 60}
    call: [node]

variants:
  four_loops: [services.node.workers=4]
  shared_processor:
    - "services.node={kind: processor_sharing, service_time: {kind: mixture, parts: [[99, 0.001], [1, 0.333]]}}"
  computed_elsewhere: ["services.node.steps=[{cpu: 0.001}]"]
