# The keys that scenario files have since version 0.3.0. The stored model has those under `learned`.
name: keys
description: A pool for each replica, and questions to a model.
seed: 7
horizon: 12
services:
  front: {kind: server, endpoints: {buy: [2ms, {hold: pool, steps: [db]}]}}
  pool: {kind: connection_manager, size: 2, per_replica: true}
  db: {kind: backend, concurrency: 8, service_time: 5ms}
workloads:
  web: {arrivals: {kind: poisson, rate: 2}, call: [front.buy]}
what_if: {load: 2, slower: {db: 2}, time_limit: {db: 1s}, hit_ratio: {}, max_calls: {}}
