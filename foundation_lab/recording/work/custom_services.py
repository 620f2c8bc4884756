"""Which custom services leave it unknown how long jobs wait, or how busy the workers are."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.prose import Note, code
from foundation_lab.recording.cache.remembered import once_per_run
from foundation_lab.telemetry.events import custom_service
from foundation_lab.telemetry.resource_facts import CUSTOM_SERVICE, UNDECLARED, WITHOUT_JOBS
from foundation_lab.units.formatting import share_text

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events
    from foundation_lab.recording.manifest.schema import Facts

_NEGLIGIBLE_SHARE: Final = 0.05


def doubtful_utilisations(facts: Facts) -> dict[str, Note]:
    """Return a caveat for each service whose workers may be busier than its utilisation says."""
    shares = {
        each.name: each.away_seconds / each.slot_seconds
        for each in facts.resources
        if each.slot_seconds
    }
    return {
        name: Note(
            f"{code(name)} may be busier than its utilisation shows, because its workers spend "
            f"{share_text(share)} of their time outside `work` and `wait_for_jobs`",
            "to count that time, put it between `self.work(0, jobs=job)` and a `job.finish()`, "
            "which may be called more than once",
        )
        for name, share in shares.items()
        if share > _NEGLIGIBLE_SHARE
    }


@once_per_run
def undeclared_services(recording: Events) -> frozenset[str]:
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
