# yaml-language-server: $schema=scenario.schema.json
name: slow_start
description: >
  How fast can replicas be replaced if new ones need a minute to warm up? Four replicas are replaced
  one after the other. A new one is ready after 5 s, but at first takes six times as long for a
  request. Within 20 s all four are cold, together they can serve half of the requests, and the
  queue is long for a minute. An interval of 45 s between replacements is not enough with round
  robin, which sends the cold replica a quarter of all requests. It is enough with a balancer that
  considers active requests, or that increases the share of a new replica slowly. Replicas that are
  warm before they are ready need neither.
seed: 30
horizon: 400

services:
  app:
    kind: replica_set
    replicas: 4
    start_time: 5
    backend:
      kind: backend
      concurrency: 4
      service_time: {kind: exponential, mean: 0.1}
      warm_up: {seconds: 60, factor: 6}

workloads:
  web:
    arrivals: {kind: piecewise, table: [[0, 0], [70, 60]]}
    call: [app]

faults:
  - {kind: rolling_deploy, service: app, at: 130, max_unavailable: 0}

variants:
  unhurried: [services.app.start_time=45]
  unhurried_least_loaded: [services.app.start_time=45, services.app.algorithm=least_loaded]
  unhurried_slow_start: [services.app.start_time=45, services.app.algorithm=weighted, services.app.slow_start=60]
  warm_before_ready: [services.app.start_time=60, services.app.backend.warm_up=null]
