"""Which custom services leave it unknown how much of their time is waiting."""

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab.telemetry.events import custom_service
from foundation_lab.telemetry.resource_facts import CUSTOM_SERVICE, UNDECLARED, WITHOUT_JOBS

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording


def undeclared_services(recording: Recording) -> frozenset[str]:
    """Return the names of the called services whose waiting and service cannot be separated.

    Such a service works for its callers in another process, such as its main loop, and does not
    pass ``jobs=`` to `CustomService.work` for all of them.
    """
    if custom_service.Started.event_name not in recording.counts:
        return frozenset()
    resources = recording.facts.resources
    calls = recording.frame(custom_service.Started, ["service_id", "operation"]).unique()
    undeclared = {each.name for each in resources if each.kind == UNDECLARED}
    # Earlier releases did not record how a service works. There, any call to `request` may have
    # been a job, unless the service queues its callers at a SimPy resource of its own.
    stated = {each.name for each in resources if each.kind in {CUSTOM_SERVICE, WITHOUT_JOBS}}
    stated |= {each.name.rpartition(".")[0] for each in resources if each.kind == "simpy"}
    return frozenset(
        name
        for name, operation in calls.iter_rows()
        if name in undeclared or (operation == "request" and name not in stated)
    )
