# yaml-language-server: $schema=scenario.schema.json
name: retry_storm
description: >
  Why does the traffic not recover after a stall of ten seconds? A database that can serve 150
  requests per second gets 110, and each client makes up to four attempts. The stall fills the
  queue. Long after it, each attempt still waits so long that it times out while it is being served,
  so the work is wasted and the client tries again. Two attempts, a retry budget or a short queue
  end the storm; longer pauses or a longer timeout do not.
seed: 3
horizon: 180

services:
  db:
    kind: backend
    concurrency: 15
    service_time: {kind: erlang, mean: 0.1, stages: 10}
  client_retry:
    kind: retry
    max_attempts: 4
    backoff: {kind: fixed, seconds: 0.05}
    attempt_timeout: 1.0

workloads:
  clients:
    arrivals: {kind: poisson, rate: 110}
    call: [client_retry, db]

variants:
  two_attempts: [services.client_retry.max_attempts=2]
  window_budget: ["services.client_retry.budget={kind: window}"]
  short_line: [services.db.queue_limit=15]
  longer_pauses: ["services.client_retry.backoff={kind: exponential, base: 0.5}"]
  longer_timeout: [services.client_retry.attempt_timeout=3]

faults:
  - {kind: slow_down, service: db, start: 60, duration: 10, factor: 20}
