# yaml-language-server: $schema=scenario.schema.json
name: pool_exhaustion
description: >
  How long do requests wait for a connection while the database is slow, and how many give up? 40
  requests per second of 0.15 s each keep six of ten connections busy on average. For a minute the
  database is four times slower: 24 connections would be needed, and ten serve 17 requests per
  second, although the database itself has room for all. A pool of thirty serves all requests. A
  shorter or longer wait, or a bulkhead in front, only changes when requests fail: four in ten are
  still served, and the others fail sooner, later or at once. At 400 s the pool crashes, and its
  supervisor opens a new one.
seed: 5
horizon: 600

services:
  db:
    kind: backend
    concurrency: 50
    service_time: {kind: erlang, mean: 0.15, stages: 4}
  db_pool:
    kind: connection_manager
    size: 8
    max_overflow: 2
    checkout_timeout: 0.5
    health_interval: 5
  keeper:
    kind: supervisor
    children: [db_pool]
    restart_delay: 2.0
  gate:
    kind: rate_limiter
    limit: {kind: token_bucket, rate: 60, capacity: 20}

workloads:
  app:
    arrivals: {kind: poisson, rate: 40}
    call: [gate, db_pool, db]

faults:
  - {kind: slow_down, service: db, start: 200, duration: 60, factor: 4}
  - {kind: crash, service: db_pool, at: 400}

variants:
  larger_pool: [services.db_pool.size=28]
  shorter_wait: [services.db_pool.checkout_timeout=0.1]
  longer_wait: [services.db_pool.checkout_timeout=5]
  bulkhead_in_front: ["services.room={kind: bulkhead, max_concurrent: 13}", "workloads.app.call=[gate, room, db_pool, db]"]
