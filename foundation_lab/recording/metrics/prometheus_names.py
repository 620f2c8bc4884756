"""The names that Prometheus gives to OpenTelemetry's metrics and attributes.

They follow its default translation strategy, ``UnderscoreEscapingWithSuffixes``.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from functools import lru_cache
from typing import Any, Final

_UNITS: Final = {
    "ns": "nanoseconds", "us": "microseconds", "ms": "milliseconds", "s": "seconds",
    "min": "minutes", "h": "hours", "d": "days", "By": "bytes", "KBy": "kilobytes",
    "kBy": "kilobytes", "MBy": "megabytes", "GBy": "gigabytes", "TBy": "terabytes",
    "KiBy": "kibibytes", "MiBy": "mebibytes", "GiBy": "gibibytes", "TiBy": "tibibytes",
    "%": "percent", "1": "", "A": "amperes", "Cel": "celsius", "g": "grams", "Hz": "hertz",
    "J": "joules", "m": "meters", "V": "volts", "W": "watts",
}  # fmt: skip
_PER: Final = {name[0]: name for name in ("second", "minute", "hour", "day", "week", "year")} | {
    "mo": "month"
}
_WORD = re.compile(r"[a-zA-Z0-9:]+")


@lru_cache(maxsize=10_000)
def metric_name(name: str, unit: str, kind: str) -> str:
    """Return the name of a metric; of the kinds, ``counter`` and ``gauge`` have suffixes.

    >>> metric_name("http.sent", "By", "counter"), metric_name("cpu.use", "1", "gauge")
    ('http_sent_bytes_total', 'cpu_use_ratio')
    """
    words = _WORD.findall(name)
    main, _, per = (part.strip() for part in unit.partition("/"))
    for prefix, part in (("", _UNITS.get(main, main)), ("per_", _PER.get(per, per))):
        word = "_".join(_WORD.findall(part))
        if word and "{" not in part and prefix + word not in words:
            words.append(prefix + word)
    last = "total" if kind == "counter" else "ratio" if (kind, unit) == ("gauge", "1") else None
    if last:
        words = [*(word for word in words if word != last), last]
    return re.sub(r"^(?=\d)", "_", "_".join(words))


def label_name(attribute: str) -> str:
    """Return the name of a label.

    >>> label_name("http.route"), label_name("2fa")
    ('http_route', 'key_2fa')
    """
    return re.sub(r"^(?=\d)", "key_", re.sub(r"[^a-zA-Z0-9]", "_", attribute))


def target_labels(resource: Mapping[str, Any]) -> dict[str, Any]:
    """Return the labels ``job`` and ``instance`` that the attributes of a process give."""
    job, namespace = resource.get("service.name"), resource.get("service.namespace")
    labels = {
        "job": f"{namespace}/{job}" if namespace and job else job,
        "instance": resource.get("service.instance.id"),
    }
    return {name: value for name, value in labels.items() if value}


class Labels(dict[str, str]):
    """Attributes as labels, which can also be looked up by the name of the attribute.

    Each is listed once, so that ``sum without (http_route)`` does remove the route.
    """

    @classmethod
    def of(cls, attributes: Mapping[str, str]) -> Labels:
        """Return the labels; the values of attributes that get the same name are joined."""
        labels = cls()
        for attribute, value in sorted(attributes.items()):
            name = label_name(attribute)
            labels[name] = f"{labels[name]};{value}" if name in labels else value
        return labels

    def __getitem__(self, key: str) -> str:
        return super().__getitem__(label_name(key))

    def __contains__(self, key: object) -> bool:
        return super().__contains__(label_name(str(key)))

    def get(self, key: str, default: Any = None) -> Any:
        """Return a label by either of its names."""
        return super().get(label_name(key), default)
