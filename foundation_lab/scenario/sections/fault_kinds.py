"""All kinds of fault in a scenario file; a scenario without faults does not load this module."""

from types import new_class
from typing import TYPE_CHECKING, TypeAlias

from foundation_lab import faults
from foundation_lab.scenario.sections.base.deferred import by_kind
from foundation_lab.scenario.sections.faults import (
    ClockSkewSpec,
    CrashSpec,
    FaultSection,
    InstantSection,
    LastingSection,
    LoadStepSpec,
    OnServices,
    PartitionSpec,
    QueueRedriveSpec,
    RollingDeploySpec,
)


def _section_of(fault: type[faults.Fault], time: type[FaultSection]) -> type[FaultSection]:
    """Return the section class for a fault of services."""
    if fault is faults.Partition:
        return PartitionSpec
    return new_class(f"{fault.__name__}Spec", (OnServices, time), {"of": fault})


LASTING = (
    faults.Latency,
    faults.ErrorRate,
    faults.Hang,
    faults.Reset,
    faults.LostRequest,
    faults.LostResponse,
    faults.Partition,
    faults.Duplication,
    faults.Outage,
    faults.Pause,
    faults.SlowDown,
    faults.SlowNode,
    faults.CpuStress,
    faults.CapacityLoss,
)

SECTIONS: list[type[FaultSection]] = [
    *(_section_of(fault, LastingSection) for fault in LASTING),
    CrashSpec,
    RollingDeploySpec,
    _section_of(faults.CacheFlush, InstantSection),
    QueueRedriveSpec,
    LoadStepSpec,
    ClockSkewSpec,
]

KINDS = {section.tag(): section for section in SECTIONS}
"""Section class of each `kind`."""

if TYPE_CHECKING:
    AnyFault: TypeAlias = FaultSection
else:
    AnyFault = by_kind(KINDS.values())
