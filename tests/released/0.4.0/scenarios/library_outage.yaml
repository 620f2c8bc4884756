# yaml-language-server: $schema=scenario.schema.json
name: library_outage
description: >
  What does a short outage of its database do to a library? Readers query the database through a
  circuit breaker and a retry, and after two minutes the database is down for 30 seconds. Meanwhile,
  five agents vote on which books to buy.
seed: 1
horizon: 300

services:
  db:
    kind: backend
    concurrency: 2
    service_time: {kind: exponential, mean: 0.07}
  db_retry:
    kind: retry
    max_attempts: 3
    backoff: {kind: fixed, seconds: 0.2}
  guard:
    kind: circuit_breaker
    failure_threshold: 5
    reset_timeout: 20  # with --set services.guard.reset_timeout=2, the library recovers sooner

workloads:
  readers:
    arrivals: {kind: poisson, rate: 10}
    call: [guard, db_retry, db]

agents:
  members: [ada, bela, chen, dara, emil]
  capabilities: [vote]
  think_time: {kind: exponential, mean: 0.1}
  network:
    latency: 0.02
    loss: 0.05
  sessions:
    protocol:
      kind: majority_vote
      question: buy this book?
      choices: ["yes", "no"]
      resend_interval: 0.5
    interval: 5
    timeout: 3

faults:
  - {kind: outage, service: db, start: 120, duration: 30}
