"""All built-in services, for code that must not depend on which of them a program has imported."""

from __future__ import annotations

from importlib import import_module

from foundation_lab.services.service import Service


def built_in_services() -> tuple[type[Service], ...]:
    """Import the exported classes of services, and return them."""
    package = import_module("foundation_lab.services")
    exported = (getattr(package, name) for name in package.__all__)
    return tuple(each for each in exported if isinstance(each, type) and issubclass(each, Service))
