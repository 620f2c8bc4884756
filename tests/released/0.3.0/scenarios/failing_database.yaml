# yaml-language-server: $schema=scenario.schema.json
name: failing_database
description: >
  Does a circuit breaker spare customers the wait while a database is down, and how soon does it
  close afterwards? The outage lasts for two minutes, and the database is slow when it comes back.
seed: 11
horizon: 900
start: 2026-03-02T09:00:00Z

services:
  db:
    kind: backend
    concurrency: 8
    queue_limit: 200
    service_time: {kind: lognormal, median: 0.03, sigma: 0.6}
    error_rate: 0.002
  db_pool:
    kind: connection_manager
    size: 12
    checkout_timeout: 2.0
    health_interval: 15
  orders_retry:
    kind: retry
    max_attempts: 2
    backoff: {kind: fixed, seconds: 0.1}
    attempt_timeout: 3.0
  orders:
    kind: circuit_breaker
    window: {kind: time, seconds: 20, failure_rate: 0.5, minimum_calls: 20}
    reset_timeout: 15
    half_open_calls: 3
    health_interval: 15

workloads:
  web:
    arrivals:
      kind: piecewise
      between: linear
      table: [[0, 20], [450, 80], [900, 20]]
    call: [orders, orders_retry, db_pool, db]

faults:
  - {kind: outage, service: db, start: 300, duration: 120}
  - {kind: slow_down, service: db, start: 420, duration: 60, factor: 3}

alerts:
  - kind: threshold
    name: errors_high
    event: request.finished
    metric: ratio
    matching: {outcome: {not: ok}}
    window: 30
    threshold: 0.1
    min_events: 20
    for: 10
    severity: critical
    description: More than a tenth of the requests of the last 30 s failed.
    escalate_after: 60
    escalate_to: on_call
  - kind: pattern
    name: breaker_open
    event: circuit_breaker.state_change
    where: {to: open}
    by: [service_id]
    resolve_on: circuit_breaker.state_change
    resolve_where: {to: closed}
    description: A circuit breaker is open.

objectives:
  - {client: web, metric: success, at_least: 0.75}
  - {client: web, metric: p99, at_most: 2.5}
