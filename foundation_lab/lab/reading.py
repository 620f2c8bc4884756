"""Readers for Prometheus rule files and Alertmanager configuration, for use in backtests."""

from __future__ import annotations

import warnings
from collections.abc import Callable
from pathlib import Path
from typing import Any

from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.alerting import Recipients
from foundation_lab.scenario.sections.alerts.alert_rules import rules_in
from foundation_lab.scenario.sections.alerts.alertmanager import recipients_in


@explains_keywords
def read_rules(path: str | Path, note: Callable[[str], object] = warnings.warn) -> list[Any]:
    """Read alert rules from a file, for `backtest`, `watch` or `feed_events`.

    The keys are the arguments of `AlertRule`, `RecordingRule` and `RuleGroup`, and each rule gets
    the ``labels`` of its group. An unknown key or an invalid duration rejects the whole file.

    Args:
        path: A Prometheus rule file, a file of ``PrometheusRule`` or ``ConfigMap`` resources, or a
            file with a ``rules`` list in the format of a scenario's ``alerts``.
        note: Callback that receives a message for each rule that is skipped because it cannot be
            evaluated, each annotation template that cannot be expanded, and anything that
            Prometheus would reject. Defaults to issuing a warning.

    Raises:
        InvalidFile: If the file is malformed, or none of its rules can be evaluated.
    """
    return rules_in(path, note)


@explains_keywords
def read_alertmanager(
    path: str | Path, note: Callable[[str], object] = warnings.warn
) -> Recipients:
    """Read the receivers, routes and inhibition rules from an ``alertmanager.yml``.

    Each receiver becomes an in-memory notifier, and is never contacted. Only its name, integration
    types and ``send_resolved`` are read, and ``global`` and ``templates`` are ignored. A receiver
    with several integrations counts each message once, and receives resolved alerts if any of them
    asks for those.

    The configuration may be wrapped in a Kubernetes ``Secret`` or ``ConfigMap``, or be the
    ``config`` key in Helm chart values. ``AlertmanagerConfig`` resources are not supported. To find
    out whether Alertmanager accepts the file, run ``amtool check-config``.

    Args:
        path: Path of the file.
        note: Callback that receives a message for each setting that does not mean what it seems
            to say. Defaults to issuing a warning.

    Raises:
        InvalidFile: If the file is invalid. The message lists each problem with its line number.
    """
    return recipients_in(path, note)
