"""Corrects a scenario by doing what its error messages say."""

from __future__ import annotations

import json
import re
from functools import reduce
from operator import getitem
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

GONE = object()
"""In place of a value: the key or the entry is removed."""

# The words of a remedy, and the changes that they ask for: new values by their path. A path starts
# at the value that the message is about, or with / at the top; .. is the enclosing value.
REMEDIES: dict[str, dict[str, Any] | Callable[..., dict[str, Any]]] = {
    r"or choose weighted": {"algorithm": "weighted"},
    r"give either places or share": {"": 1},
    r"keys and the rows .*leave one of them out": {"keys": GONE},
    r"leave duration out": {"duration": GONE},
    r"(\w+) \(\S+\) is below \w+ \((\S+)\); give at least as much": lambda key, n: {key: n},
    r"(\w+) \((\S+)\) is below (\w+) \((\S+)\); exchange them": lambda a, x, b, y: {a: y, b: x},
    r"least=(\S+) is above most=(\S+); exchange them": lambda x, y: {"": y, "../most": x},
    r"end the call at a backend": {"": "backend0"},
    r"several endpoints; write one of ([\w.]+)": lambda name: {"": name},
    r"add use_retry_after: true": {"use_retry_after": True},
    r"reset_backoff both .*leave one out": {"reset_backoff": GONE},
    r"of '(\w+)' .*give them a concurrency": lambda name: {
        f"/services/{name}/backend/concurrency": 2
    },
    r"of '(\w+)' .*give them a number of workers": lambda name: {
        f"/services/{name}/backend/workers": 2
    },
    r"'(\w+)' has none; give it replicas: 1": lambda name: {f"/services/{name}/replicas": 1},
    r"needs an order; give services": {"": GONE, "../services": ["backend0"]},
    r"write services: \[(\w+)\], and add down_for": lambda name: {
        "": GONE,
        "../services": [name],
        "../down_for": 1,
    },
    r"leave the fault out": {"..": GONE},
    r"give (?:a think time|think_time) above 0": {"": 0.5},
    r"add down_for in seconds": {"": 0.5},
    r"a spike .*put them in order, or make it shorter": {"peaks": [[0, 1, 10], [1, 0.5, 0]]},
    r"write restart: transient": {"../restart": "transient"},
    r"set it to any_significant": {"../../../auto_shutdown": "any_significant"},
    r"takes (\S+) s; give at least as many": lambda seconds: {"": seconds},
    r"give an offset or a drift": {"": -1},
    r"write (max_overflow|min_idle): 0": lambda key: {key: 0},
    r"weights are 0; give at least one above 0": {"0/0": 1},
    r"arrivals: .*rates are all 0; give at least one above 0": {
        "": {"kind": "ramp", "start_rate": 0, "end_rate": 1, "duration": 1}
    },
    r"service: .*has a supervisor already.*leave it out": {"..": GONE},
    r"write when: {kind: once, at: (\S+)}": lambda at: {"": {"kind": "once", "at": at}},
    r"faults.(\d+).\.(services?).*give node: (\w+)": lambda n, key, node: {
        f"/faults/{n}/{key}": GONE,
        f"/faults/{n}/node": node,
    },
    r"rates: rates are all 0; give at least one above 0": {"0": 1},
    r"add `window`": {"window": {"kind": "count", "size": 3}},
    r"grants (\S+) at once.*lower amount": lambda most: {"amount": most},
    r"give 0 to mean_rate=(\S+):": lambda most: {"": most},
    r"wait: false; leave one of the two out": {"timeout": GONE},
    r"give a number, or a delay": {"": 3},
    r"give (\d+) to \d+ votes": lambda least: {"": least},
    r"give a whole number from (\d+)": lambda least: {"": least},
    r"leave (?:it|down_for) out|both set the order; give one of them": {"": GONE},
}


def follow_remedy(data: dict[str, Any], path: str, message: str) -> None:  # noqa: C901  (cases)
    """Change the data as the message about the value at a path says."""
    if route := re.fullmatch(r"workloads\.(\w+)\.through(.*)", path):
        replay = data["workloads"][route[1]]  # generated as after loading, with its route in JSON
        traffic = json.loads(replay["requests"])
        follow_remedy(traffic, f"routes[0]{route[2]}", message)
        replay["requests"] = json.dumps(traffic)
        return
    if "give the steps a smaller factor" in message:
        for fault in data["faults"]:
            if fault["kind"] == "load_step":
                fault["factor"] /= 2
        return
    if "give a small number in when.times" in message:
        _change(data, message.partition(":")[0], "when/times", 3)
        return
    if "lower the rate or the horizon" in message:
        data["horizon"] /= 2
        return
    if "children: expected 1 or more entries" in message:
        spare = f"spare{len(data['services'])}"
        data["services"][spare] = {"kind": "timeout", "seconds": 1}
        _change(data, path, "", [spare])
        return
    for words, remedy in REMEDIES.items():
        if found := re.search(words, message):
            changes = remedy(*map(_value, found.groups())) if callable(remedy) else remedy
            for relative, value in changes.items():
                _change(data, path, relative, value)
            return
    raise AssertionError(f"no known remedy in: {message}")


def limit_multiplying_faults(data: dict[str, Any], warnings: Iterable[str]) -> bool:
    """Follow the warnings about faults that multiply; return whether there are any."""
    found = re.findall(r"(faults.\d+): .*multiply.*(times|duration)", "\n".join(warnings))
    for path, key in found:
        _change(data, path, f"when/{key}", {"times": 3, "duration": 0.1}[key])
    return bool(found)


def _change(data: Any, path: str, relative: str, value: Any) -> None:
    steps = [] if relative.startswith("/") else re.findall(r"\w+", path)
    for step in filter(None, relative.split("/")):
        steps = steps[:-1] if step == ".." else [*steps, step]
    *outer, last = map(_value, steps)
    around = reduce(getitem, outer, data)
    if value is GONE:
        del around[last]
    else:
        around[last] = value


def _value(text: str) -> Any:
    if text.isdecimal():
        return int(text)
    return float(text) if text[0].isdecimal() else text
