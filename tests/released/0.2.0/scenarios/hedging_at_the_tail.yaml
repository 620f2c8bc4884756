# yaml-language-server: $schema=scenario.schema.json
name: hedging_at_the_tail
description: >
  How much does a second request reduce the tail latency, and what does it cost? A service usually
  responds in 20 ms, but one response in a hundred takes ten times as long. A second request, sent
  if there is no response within 100 ms, is needed for one request in twenty. It reduces the 99th
  percentile by a third and the 99.9th by more than half. Sent at once, it reduces them by two
  thirds and more, but doubles the number of requests.
seed: 25
horizon: 120

services:
  shard:
    kind: backend
    concurrency: 40
    service_time: {kind: lognormal, median: 0.02, sigma: 1.0}
  hedged:
    kind: hedge
    delay: 0.1
    max_attempts: 1

workloads:
  reads:
    arrivals: {kind: poisson, rate: 200}
    call: [hedged, shard]

variants:
  hedged: [services.hedged.max_attempts=2]
  at_once: [services.hedged.max_attempts=2, services.hedged.delay=0]
