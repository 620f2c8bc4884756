# The keys that scenario files have since version 0.4.0.
name: keys
description: Workers that servers share, users who think first, and cautions with conditions.
seed: 7
horizon: 12
services:
  front: {kind: server, shared_workers: provider, endpoints: {buy: [2ms]}}
  provider: {kind: bulkhead, max_concurrent: 2, max_wait: null}
workloads:
  web: {kind: closed_loop, users: 2, think_time: 1, think_first: true, call: [front.buy]}
learned:
  format: 1
  likely_users: 2
  cautions:
    - {once: services.front.workers, below: 2, text: The traces show more workers.}
