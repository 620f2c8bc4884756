# yaml-language-server: $schema=scenario.schema.json
name: slow_payments
description: >
  Who suffers from a slow payment provider, and what ends it? For 40 s, payments take ten times as
  long. The workers of orders all wait for payments, those of the gateway all wait for orders, and
  visitors who buy nothing wait for seconds. More workers for orders do not help. A bulkhead for
  checkouts or an asynchronous gateway protects the visitors; so does a short time limit, but then
  hardly any payment succeeds.
seed: 7
horizon: 100

services:
  gateway:
    kind: server
    workers: 100
    endpoints:
      browse: [1ms, catalogue.page]
      checkout: [2ms, {call: [checkouts, orders.create]}]
  catalogue:
    kind: server
    workers: 32
    endpoints:
      page: {work: {kind: quantiles, p50: 15ms, p99: 50ms}}
  orders:
    kind: server
    workers: 32
    endpoints:
      create: [10ms, {call: [payment_limit, payments.charge]}]
  payments:
    kind: server
    workers: 24
    endpoints:
      charge: {work: {kind: quantiles, p50: 180ms, p99: 400ms}}
  checkouts: {kind: bulkhead, max_concurrent: 1000, max_wait: 0}
  payment_limit: {kind: timeout, seconds: 30}

workloads:
  visitors: {arrivals: {kind: poisson, rate: 40}, call: [gateway.browse]}
  buyers: {arrivals: {kind: poisson, rate: 20}, call: [gateway.checkout]}

faults:
  - {kind: slow_down, service: payments, start: 20, duration: 40, factor: 10}

variants:
  more_workers: [services.orders.workers=128]
  bulkhead: [services.checkouts.max_concurrent=40]
  asynchronous: [services.gateway.asynchronous=true]
  short_limit: [services.payment_limit.seconds=0.6]
