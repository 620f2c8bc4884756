"""The short form of a replica set: the key `replicas` on the service that each replica runs.

It lets an override such as ``services.api.replicas=3`` multiply a single server. The form is
written out after all overrides, so the server's other keys are those of each replica.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, get_args

from foundation_lab.scenario.sections.services.load_balancer import ReplicaSetSpec

if TYPE_CHECKING:
    from foundation_lab.scenario.yaml.document import Document

_OF_THE_SET: Final = ("replicas", "algorithm")
"""The keys of the short form. Either makes a set, so that one can be set and the other varied."""


def with_replica_sets(document: Document) -> Document:
    """Return the document of a scenario with a `replica_set` for each short form."""
    services = document.data.get("services")
    if not isinstance(services, dict):
        return document
    replicable = [
        each.tag() for each in get_args(ReplicaSetSpec.model_fields["backend"].annotation)
    ]
    for name, keys in services.items():
        if not isinstance(keys, dict) or keys.get("kind") not in replicable:
            continue
        if any(key in keys for key in _OF_THE_SET):
            document = document.wrapped(("services", name), "replica_set", "backend", _OF_THE_SET)
    return document
