"""A small shop, which the tests of changes to a scenario begin with."""

from foundation_lab.scenario.load import complete_scenario
from foundation_lab.scenario.yaml.document import read_yaml

SHOP = """
name: shop
description: A shop.
seed: 1
horizon: 10.25
services:
  web:
    kind: server
    workers: null
    endpoints: {get: [10ms, db.read], put: {call: [retry, db.write]}}
  db: {kind: server, workers: null, endpoints: {read: 100ms, write: 200ms}}
  retry: {kind: retry, max_attempts: 1}
  limit: {kind: timeout, seconds: 50ms}
workloads:
  readers: {arrivals: {kind: constant, rate: 1}, call: [web.get]}
  writers: {arrivals: {kind: constant, rate: 2}, call: [web.put]}
"""


def shop(*changes):
    return complete_scenario(read_yaml(SHOP), None, changes)
