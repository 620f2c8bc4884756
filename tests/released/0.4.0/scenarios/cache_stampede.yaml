# yaml-language-server: $schema=scenario.schema.json
name: cache_stampede
description: >
  What happens when a popular cache entry expires? 400 requests per second read one value, which
  takes half a second to load and is cached for 20 s. When it expires, all requests of the next
  quarter of a second or so, about a hundred, miss the cache and load the value. The database
  handles eight loads at a time, so it is busy with copies of the same work for three to twelve
  seconds, and all other requests to it wait in the same queue. With single flight, one request
  loads the value and the others wait for it.
seed: 24
horizon: 120

services:
  db:
    kind: backend
    concurrency: 8
    service_time: {kind: erlang, mean: 0.5, stages: 5}
  front_page:
    kind: cache
    ttl: 20
    single_flight: false

workloads:
  web:
    arrivals: {kind: poisson, rate: 400}
    call: [front_page, db]
    keys: null  # all requests ask for the same page
  search:
    arrivals: {kind: poisson, rate: 4}
    call: [db]

variants:
  single_flight: [services.front_page.single_flight=true]
