# yaml-language-server: $schema=scenario.schema.json
name: retries_in_every_tier
description: >
  How many requests reach a database that is down? Each of three tiers makes three attempts, so
  one request of a client becomes 27. With retries only in the tier next to the database, it
  becomes 3, and the client gets its error after a thirteenth of the time.
seed: 27
horizon: 60

services:
  gateway: {kind: server, workers: 50, endpoints: {get: {call: [gateway_retry, orders]}}}
  orders: {kind: server, workers: 50, endpoints: {get: {call: [orders_retry, stock]}}}
  stock: {kind: server, workers: 50, endpoints: {get: {call: [stock_retry, db]}}}
  db: {kind: backend, concurrency: 8, service_time: {kind: exponential, mean: 10ms}}
  gateway_retry: {kind: retry, max_attempts: 3, backoff: {kind: fixed, seconds: 50ms}}
  orders_retry: {kind: retry, max_attempts: 3, backoff: {kind: fixed, seconds: 50ms}}
  stock_retry: {kind: retry, max_attempts: 3, backoff: {kind: fixed, seconds: 50ms}}

workloads:
  web: {arrivals: {kind: poisson, rate: 10}, call: [gateway]}

faults:
  - {kind: outage, service: db, start: 20, duration: 20}

variants:
  one_tier: [services.gateway_retry.max_attempts=1, services.orders_retry.max_attempts=1]
