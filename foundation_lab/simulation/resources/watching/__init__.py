"""Observes SimPy resources without changing their behaviour.

Start with `watch`, which reports the state changes of one resource.

- `names`: names a resource after the variable that refers to it.
- `shared_resources`: watches the resources that services and workloads use.
"""
