# yaml-language-server: $schema=scenario.schema.json
name: limiter_boundary
description: >
  How many requests does a limiter with fixed windows admit around the end of a window? The limit is
  100 requests per window of ten seconds. A client that knows this sends 100 just before a window
  ends and 100 just after: 200 within a second, twice the apparent limit. The server behind the
  limiter handles 25 per second, so it needs eight seconds to recover. A sliding window limits every
  span of ten seconds to 100 requests. A token bucket with a capacity of 20 and 10 new tokens per
  second admits at most 30 requests of such a burst.
seed: 26
horizon: 120

services:
  gate:
    kind: rate_limiter
    limit: {kind: fixed_window, limit: 100, window: 10}
  api:
    kind: backend
    concurrency: 5
    service_time: {kind: erlang, mean: 0.2, stages: 5}

workloads:
  batch:
    arrivals:
      kind: piecewise
      table: [[0, 0], [29.5, 240], [30.5, 0], [59.5, 240], [60.5, 0], [89.5, 240], [90.5, 0]]
    call: [gate, api]

variants:
  sliding_window: ["services.gate.limit={kind: sliding_window, limit: 100, window: 10}"]
  sliding_counter: ["services.gate.limit={kind: sliding_counter, limit: 100, window: 10}"]
  token_bucket: ["services.gate.limit={kind: token_bucket, rate: 10, capacity: 20}"]
