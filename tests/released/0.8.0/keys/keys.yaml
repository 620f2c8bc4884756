# The objective metrics that scenario files accept since version 0.8.0.
name: objectives
description: Objectives on error rates, counts, deadlines and resources.
seed: 7
horizon: 12
services:
  db: {kind: backend, concurrency: 4, service_time: 50ms}
workloads:
  web: {arrivals: {kind: poisson, rate: 5}, call: [db]}
objectives:
  - {client: web, metric: error_rate, at_most: 1%}
  - {client: web, metric: journeys.error_rate, at_most: 1%}
  - {client: web, metric: count, at_least: 1}
  - {client: web, metric: failed, at_most: 0}
  - {client: web, metric: stuck, at_most: 0}
  - {client: web, metric: p90, at_most: 1s}
  - {client: web, metric: success_within_200ms, at_least: 99%}
  - {client: db, metric: started_within_20ms, at_least: 90%}
  - {client: db, metric: utilisation, at_most: 50%}
