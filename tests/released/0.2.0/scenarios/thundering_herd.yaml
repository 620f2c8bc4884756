# yaml-language-server: $schema=scenario.schema.json
name: thundering_herd
description: >
  What happens when 400 clients call a server at the same instant, as scheduled jobs do at the full
  minute? The server accepts 30 requests at a time. All rejected clients retry exactly one second
  later, so they stay synchronised, and most attempts are rejected. Jitter spreads the clients.
  Growing pauses alone only move all of them to a later instant, and the last ones to be served have
  waited for two minutes.
seed: 21
horizon: 140

services:
  api:
    kind: backend
    concurrency: 10
    queue_limit: 20
    service_time: {kind: erlang, mean: 0.05, stages: 4}
  again:
    kind: retry
    max_attempts: 8
    backoff: {kind: fixed, seconds: 1}

workloads:
  jobs:
    arrivals: {kind: counts, counts: [400], interval: 0.001, starts: [10]}
    call: [again, api]

variants:
  growing_pauses: ["services.again.backoff={kind: exponential, base: 1, cap: 60}"]
  full_jitter: ["services.again.backoff={kind: exponential, base: 1, cap: 60}", services.again.jitter=full]
  decorrelated: ["services.again.backoff={kind: decorrelated, base: 1, cap: 60}"]
