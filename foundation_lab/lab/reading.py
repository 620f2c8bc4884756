"""Read the files of Prometheus and Alertmanager, for backtests."""

from __future__ import annotations

import warnings
from collections.abc import Callable
from pathlib import Path
from typing import Any

from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.alerting import Recipients
from foundation_lab.scenario.alerts.alert_rules import rules_in
from foundation_lab.scenario.alerts.alertmanager import recipients_in


@explains_keywords
def read_rules(path: str | Path, note: Callable[[str], object] = warnings.warn) -> list[Any]:
    """Return the rules in a file, for `backtest`, `watch` or `feed_events`.

    Args:
        path: A Prometheus rule file, a file with ``PrometheusRule`` or ``ConfigMap`` resources, or
            a file with a ``rules`` list in the same format as a scenario's ``alerts``.
        note: Called with a line of text for each rule that is left out because it cannot be
            evaluated, for each annotation whose template cannot be expanded, and for each part
            that Prometheus would refuse. By default, a warning is issued.

    Raises:
        InvalidFile: The structure of the file is wrong, or none of its rules can be evaluated.
    """
    return rules_in(path, note)


@explains_keywords
def read_alertmanager(
    path: str | Path, note: Callable[[str], object] = warnings.warn
) -> Recipients:
    """Return the receivers, routes and inhibitions in an ``alertmanager.yml``.

    Each receiver becomes a notifier that keeps its notifications in memory; none is ever contacted.
    Only a receiver's name, integration types and ``send_resolved`` are read; ``global`` and
    ``templates`` are ignored. A receiver with several integrations counts each message once, and
    gets resolved alerts if any integration asks for them. The file may be inside a Kubernetes
    ``Secret`` or ``ConfigMap``, or be the ``config`` in the values of a Helm chart.
    ``AlertmanagerConfig`` resources are not read.

    Args:
        path: The file.
        note: Called with a line of text for each part that Alertmanager would refuse, or that has
            another meaning here. By default, a warning is issued.

    Raises:
        InvalidFile: The file is invalid; the message lists the problems with their lines.
    """
    return recipients_in(path, note)
