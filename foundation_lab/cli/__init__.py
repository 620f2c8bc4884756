"""The command line: ``foundation-lab run | report | export | events | audit-sleeps | ...``.

Start with `app`. Commands write data to stdout and messages to stderr, and import heavy modules
only when they need them. The exit codes are:

- 0: success.
- 1: the command ran, but an objective was missed or a comparison failed.
- 2: invalid usage or an unusable file.
- 3: the simulation failed.
- 130: interrupted; the partial recording is saved.
"""

import sys

from foundation_lab._interface.light import MissingDependency

try:
    from foundation_lab.cli import (
        alerts as alerting,
        audit_sleeps as auditing,
        catalogue,
        collect as collecting,
        compare as comparing,
        fault_sweep as sweeping_faults,
        importing,
        learn as learning,
        new as starting,
        recordings,
        run as running,
        sweep as sweeping,
    )
    from foundation_lab.cli.app import app, main
except KeyboardInterrupt:  # before the command line has been parsed
    print("interrupted: nothing was saved", file=sys.stderr)
    sys.exit(130)
except MissingDependency as error:  # in the light installation
    print(f"error: {error}", file=sys.stderr)
    sys.exit(2)

__all__ = [
    "alerting",
    "app",
    "auditing",
    "catalogue",
    "collecting",
    "comparing",
    "importing",
    "learning",
    "main",
    "recordings",
    "running",
    "starting",
    "sweeping",
    "sweeping_faults",
]
