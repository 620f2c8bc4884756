# yaml-language-server: $schema=scenario.schema.json
name: first_run
description: >
  What is the latency of a shop when nothing goes wrong except for occasional errors? The shop sends
  50 requests per second through a circuit breaker, a retry and a connection pool to a database that
  serves four at a time.
seed: 7
horizon: 600

services:
  db:
    kind: backend
    concurrency: 4
    service_time: {kind: exponential, mean: 0.02}
    error_rate: 0.005
  db_pool:
    kind: connection_manager
    size: 8
    max_overflow: 2
    checkout_timeout: 1.0
    health_interval: 30
  payments_retry:
    kind: retry
    max_attempts: 3
    backoff: {kind: exponential, base: 0.05, cap: 1.0}
    jitter: full
  payments:
    kind: circuit_breaker
    failure_threshold: 5
    reset_timeout: 10

workloads:
  shop:
    arrivals: {kind: poisson, rate: 50}
    call: [payments, payments_retry, db_pool, db]
