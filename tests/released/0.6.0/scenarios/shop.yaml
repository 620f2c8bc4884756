# yaml-language-server: $schema=scenario.schema.json
name: shop
description: >
  Where does the time of a request go in a shop of ten services? Visitors browse the catalogue,
  which asks three services in parallel. Buyers place orders, which reserve stock, are sometimes
  checked for fraud, are paid, and cause an email. Without changes, this is a healthy system, from
  which to start experiments.
seed: 7
horizon: 60

services:
  gateway:
    kind: server
    workers: 200
    endpoints:
      browse: [1ms, catalogue.page]
      checkout: [2ms, orders.create]
  catalogue:
    kind: server
    workers: 32
    endpoints:
      page: [3ms, {parallel: [search.query, prices.quote, stock.level]}]
  orders:
    kind: server
    workers: 32
    endpoints:
      create:
        - 4ms
        - parallel: [stock.reserve, prices.quote]
        - {call: fraud.check, chance: 0.05}
        - payments.charge
        - db
        - {call: mail.send, background: true}
  search:
    kind: server
    workers: 16
    endpoints:
      query: {work: {kind: quantiles, p50: 12ms, p99: 50ms}}
  payments:
    kind: server
    workers: 24
    endpoints:
      charge: {work: {kind: quantiles, p50: 150ms, p99: 400ms}}
  prices: {kind: server, workers: 8, endpoints: {quote: [1ms, {call: db, chance: 0.1}]}}
  stock: {kind: server, workers: 8, endpoints: {level: [1ms, db], reserve: [2ms, db]}}
  fraud: {kind: server, workers: 4, endpoints: {check: 30ms}}
  mail: {kind: server, workers: 8, endpoints: {send: 50ms}}
  db: {kind: backend, concurrency: 16, service_time: {kind: exponential, mean: 4ms}}

workloads:
  visitors: {arrivals: {kind: poisson, rate: 80}, call: [gateway.browse]}
  buyers: {arrivals: {kind: poisson, rate: 20}, call: [gateway.checkout]}
