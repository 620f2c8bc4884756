
name: sale
description: What happens when the traffic rises?
seed: 1
horizon: 240
services:
  gateway: {kind: server, workers: 100, endpoints: {get: [1ms, catalog.get]}}
  catalog:
    kind: replica_set
    replicas: 2
    start_time: 20
    backend: {kind: server, workers: 2, endpoints: {get: {work: {kind: lognormal, median: 80ms, sigma: 0.5}}}}
  scaler: {kind: autoscaler, replicas: catalog, target: 0.8, minimum: 2}
workloads:
  web: {arrivals: {kind: poisson, rate: 18}, call: [gateway.get]}
faults:
  - {kind: load_step, workload: web, factor: 3, start: 80, duration: 90}
