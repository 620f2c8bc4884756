# yaml-language-server: $schema=scenario.schema.json
name: breaker_flapping
description: >
  How does a circuit breaker react when a third of the responses are errors? The errors last for
  five minutes. A breaker that opens after three consecutive failures, and closes after a single
  successful probe, opens and closes at random, so its state says nothing about the service. A
  breaker that uses the failure rate of a window and several probes opens once and stays open, or
  does not open at all; its thresholds decide which, not chance.
seed: 22
horizon: 420

services:
  search:
    kind: backend
    concurrency: 20
    service_time: {kind: exponential, mean: 0.05}
  guard:
    kind: circuit_breaker
    failure_threshold: 3
    reset_timeout: 2

workloads:
  web:
    arrivals: {kind: poisson, rate: 40}
    call: [guard, search]

faults:
  - {kind: error_rate, service: search, start: 60, duration: 300, rate: 0.35}

variants:
  tolerant: ["services.guard.window={kind: time, seconds: 20, failure_rate: 0.5, minimum_calls: 40}"]
  strict:
    - "services.guard.window={kind: time, seconds: 20, failure_rate: 0.2, minimum_calls: 40}"
    - services.guard.half_open_calls=40
    - services.guard.half_open_rule=rate
    - "services.guard.reset_backoff={kind: exponential, base: 5, cap: 60}"
