# The keys and values that scenario files accept since version 0.10.0.
name: scaled
description: A consumer that scales from zero, random numbers per request, and a limit on redeliveries.
seed: 7
horizon: 40
draws: per_request
services:
  jobs: {kind: queue}
  db: {kind: backend, concurrency: 4, service_time: {kind: exponential, mean: 50ms}}
  workers: {kind: consumer, queue: jobs, call: [db], concurrency: 0}
  scaler:
    kind: autoscaler
    replicas: workers
    metric: backlog
    target: 5
    minimum: 0
    maximum: 3
    start_time: 1s
    polling_interval: 2s
    cooldown: 10s
workloads:
  uploads: {arrivals: {kind: poisson, rate: 5}, call: [jobs]}
objectives:
  - {client: jobs, metric: redelivered, at_most: 0}
