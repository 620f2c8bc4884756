"""Workloads: arrival processes, and the clients that send requests.

Start with `workload`, the open-loop client.

- `arrivals`: decides when requests are sent.
- `request`: one request, as the client observes it.
- `closed_loop`, `sessions`: users who wait for each response before they continue.
"""

# The public names are listed in `__init__.pyi` and loaded on first use.

from foundation_lab._interface.lazy_names import lazy_names

__getattr__, __dir__, __all__ = lazy_names(__name__, __file__)
