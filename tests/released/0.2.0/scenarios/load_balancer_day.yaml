# yaml-language-server: $schema=scenario.schema.json
name: load_balancer_day
description: >
  How does a service cope with a day of traffic and an outage at noon? The arrivals follow the
  request counts of a load balancer, one for every five minutes. Requests pass through a circuit
  breaker, a retry and a connection pool. To use your own counts, add --set
  workloads.clients.arrivals.file=counts.csv (columns timestamp and value).
seed: 2026
horizon: 86400
start: 2026-03-02T00:00:00Z

services:
  db:
    kind: backend
    concurrency: 2
    service_time: {kind: lognormal, median: 0.25, sigma: 0.8}
    error_rate: 0.003
  db_pool:
    kind: connection_manager
    size: 4
    max_overflow: 2
    checkout_timeout: 5.0
    health_interval: 300
  web_retry:
    kind: retry
    max_attempts: 3
    backoff: {kind: exponential, base: 0.2, cap: 5.0}
    jitter: equal
    attempt_timeout: 10.0
  web:
    kind: circuit_breaker
    failure_threshold: 5
    reset_timeout: 60
    health_interval: 300

workloads:
  clients:
    arrivals:
      kind: file
      file: traffic/load_balancer_day.csv
      holds: counts
    call: [web, web_retry, db_pool, db]

faults:
  - {kind: outage, service: db, start: 43200, duration: 1800}
  - {kind: slow_down, service: db, start: 64800, duration: 1200, factor: 6}
