# yaml-language-server: $schema=scenario.schema.json
name: gray_failure
description: >
  How does a load balancer treat a server that is ten times slower but passes its health checks? One
  of five servers is slow, and none of its responses is an error. Round robin still sends it every
  fifth request, of which it can serve four in five, and its queue determines the tail latency of
  all requests. Algorithms that consider active requests send it few requests, and one that
  considers latency sends it almost none.
seed: 27
horizon: 120

services:
  a: &server {kind: backend, concurrency: 8, service_time: {kind: exponential, mean: 0.02}}
  b: *server
  c: *server
  d: *server
  e: *server
  front:
    kind: load_balancer
    hosts: [a, b, c, d, e]
    health_check_interval: 5

workloads:
  web:
    arrivals: {kind: poisson, rate: 250}
    call: [front]

faults:
  - {kind: slow_down, service: c, start: 30, duration: 60, factor: 10}

variants:
  power_of_two: [services.front.algorithm=power_of_two]
  least_loaded: [services.front.algorithm=least_loaded]
  peak_ewma: [services.front.algorithm=peak_ewma]
