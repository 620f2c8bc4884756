# yaml-language-server: $schema=scenario.schema.json
name: nested_checkout
description: >
  Can requests that need two connections each block a connection pool forever? Each request takes a
  connection from a pool of ten and, while it holds it, a second one, for example to write to an
  audit log. 20 requests per second of 60 ms each need 2.4 connections on average. In a burst, ten
  requests take their first connection, and none is left for a second one. All of them wait until
  the checkout timeout rejects some; by then, new requests have arrived, and the deadlock starts
  again. It cannot happen if the pool has at least n * (c - 1) + 1 connections for n concurrent
  requests that need c connections each (HikariCP, "About Pool Sizing"): ten connections are enough
  for nine requests at a time. One connection per request is safe, too.
seed: 23
horizon: 300

services:
  db:
    kind: backend
    concurrency: 50
    service_time: {kind: erlang, mean: 0.06, stages: 3}
  pool:
    kind: connection_manager
    size: 10
    checkout_timeout: 10
  threads:
    kind: bulkhead
    max_concurrent: 200
    max_wait: null

workloads:
  app:
    arrivals:
      kind: piecewise
      table: [[0, 20], [60, 400], [60.2, 20], [150, 400], [150.2, 20]]
    call: [threads, pool, pool, db]

variants:
  nine_at_a_time: [services.threads.max_concurrent=9]
  one_connection: ["workloads.app.call=[threads, pool, db]"]
  twice_the_pool: [services.pool.size=20]
