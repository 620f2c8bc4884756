# The keys that scenario files have since version 0.2.0.
name: keys
description: Cores and pools of servers, attributes of requests, and what a learned model observed.
seed: 7
horizon: 12
services:
  front:
    kind: server
    cores: 2
    serial: 0.5
    pools: {connections: 2}
    endpoints:
      buy: [2ms, {hold: connections, handover: 1ms, steps: [db]}]
  db: {kind: backend, concurrency: 8, service_time: 5ms}
  limit: {kind: timeout, seconds: 1, unfinished_work: ghost}
workloads:
  web: {arrivals: {kind: poisson, rate: 2}, call: [limit, front.buy], attributes: {tier: {free: 3, paid: 1}}}
  drawn: {arrivals: {kind: bootstrap, times: [1, 2, 5], spread: false}, call: [db]}
  listed: {arrivals: {kind: file, file: times.csv, holds: timestamps, time_column: time, spread: false}, call: [db]}
  closed: {kind: closed_loop, users: 1, think_time: 1, call: [db], attributes: {tier: free}}
  paced: {kind: paced, connections: 1, arrivals: {kind: constant, rate: 1}, call: [db], attributes: {tier: free}}
  visits: {kind: sessions, arrivals: {kind: poisson, rate: 1}, steps: [{page: home, call: [db]}], attributes: {tier: free}}
  traced: {kind: trace_replay, file: times.csv, time_column: time, spread: false, call: [db], attributes: {tier: free}}
  replayed: {kind: replay, recording: log.csv, spread: false, call: [db], attributes: {tier: free}}
learned:
  format: 1
  workloads: {web: {rate: 2, success: 1, p50: 7ms, p95: 9ms}}
  consumers: {}
  in_progress: {front: 1}
  work_factor: 1.1
  cautions:
    - {service: front, when: busier, unless: services.front.workers, text: The workers are unknown.}
