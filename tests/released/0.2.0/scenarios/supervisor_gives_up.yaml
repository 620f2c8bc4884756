# yaml-language-server: $schema=scenario.schema.json
name: supervisor_gives_up
description: >
  Does a service recover if it crashes after each restart until its dependency is back? For 30 s it
  crashes half a second after each start. A supervisor that restarts it at once is allowed three
  restarts in five seconds, uses them up within 1.5 s and gives up: the service stays down, even
  when the dependency is back. A growing restart delay outlasts the 30 s. So does a second
  supervisor above, which restarts the first one whenever it has given up.
seed: 31
horizon: 180

services:
  worker:
    kind: backend
    concurrency: 4
    service_time: {kind: exponential, mean: 0.05}
  keeper:
    kind: supervisor
    children: [worker]
    intensity: 3
    period: 5

workloads:
  web:
    arrivals: {kind: poisson, rate: 40}
    call: [worker]

faults:
  - {kind: crash, service: worker, when: {kind: periodic, first: 60, every: 0.5, until: 90}}

variants:
  growing_delay: ["services.keeper.restart_delay={kind: exponential, base: 1, cap: 30}"]
  supervisor_above: ["services.root={kind: supervisor, children: [keeper], intensity: 20, period: 60}"]
