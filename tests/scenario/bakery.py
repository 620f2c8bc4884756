"""A tiny scenario with a fault and a variant, as YAML text."""

TEXT = """
name: bakery
description: Is one oven enough?
seed: 4
horizon: 6
services:
  oven: {kind: backend, service_time: 50ms}
workloads:
  orders: {arrivals: {kind: poisson, rate: 4}, call: [oven]}
faults: [{kind: outage, service: oven, start: 2, duration: 2}]
variants: {slow: [services.oven.service_time=0.1]}
"""
