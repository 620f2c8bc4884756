# yaml-language-server: $schema=scenario.schema.json
name: fan_out
description: >
  How slow is a request that waits for 100 leaves? Each leaf takes more than a second in 1 % of its
  calls, so 1 - 0.99^100 = 63 % of the requests do. With 10 leaves, it is 10 %. A second call to a
  leaf that has not answered after 50 ms costs 1 % more calls, and leaves 1 % of the requests slow.
seed: 100
horizon: 100

services:
  root:
    kind: server
    workers: 100
    endpoints:
      search: {call: leaves.lookup, fan_out: 100}
  leaves:
    kind: server
    workers: 1000
    endpoints:
      lookup: {work: {kind: mixture, parts: [[99, 10ms], [1, 1.2]]}}
  hedge: {kind: hedge, delay: 50ms}

workloads:
  users: {arrivals: {kind: poisson, rate: 3}, call: [root.search]}

variants:
  ten_leaves: [services.root.endpoints.search.fan_out=10]
  hedged: ["services.root.endpoints.search.call=[hedge, leaves.lookup]"]
