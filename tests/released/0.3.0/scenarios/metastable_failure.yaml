# yaml-language-server: $schema=scenario.schema.json
name: metastable_failure
description: >
  Why does a database stay overloaded after the cause is gone? It can serve 60 requests per second
  and gets 56. Clients retry once if there is no response within a second, but the database does not
  notice that they no longer wait for the first attempt. A pause of ten seconds fills the queue.
  From then on, the database serves only abandoned requests, and the retry of each waits further
  back in the queue. Nothing is broken any more, but no request succeeds (Bronson and others,
  "Metastable Failures in Distributed Systems", HotOS 2021). All variants end the failure, except
  for the retry budget that is proportional to the requests. Dropping expired requests works only if
  the deadline is as long as clients wait: one second, the timeout of an attempt. With two seconds,
  the database also serves abandoned requests.
seed: 28
horizon: 300

services:
  db:
    kind: backend
    concurrency: 3
    service_time: 0.05
    abandoned: served
  again:
    kind: retry
    max_attempts: 2
    backoff: {kind: fixed, seconds: 0}
    attempt_timeout: 1

workloads:
  clients:
    arrivals: {kind: poisson, rate: 56}
    call: [again, db]
    deadline: 2

faults:
  - {kind: pause, service: db, start: 30, duration: 10}

variants:
  no_retries: [services.again.max_attempts=1]
  budget_of_successes: ["services.again.budget={kind: throttle}"]
  budget_of_a_ratio: ["services.again.budget={kind: window, share: 0.2, min_per_second: 0}"]
  newest_first: ["services.db.discipline={kind: lifo}"]
  short_line: [services.db.queue_limit=20]
  drop_the_expired: ["services.db.discipline={kind: deadline_aware, needs: 0.05}", workloads.clients.deadline=1]
