"""Record a running application, in any language, through OpenTelemetry's protocol (OTLP).

Start with `collection`. The `receiver` only appends requests to the files of a `spool`; `growing`
reads these as a recording, and `alarms` evaluates rules on it. `command` runs the application, with
the variables of `environment`.
"""

from foundation_lab.collecting.collection import Collected, collect
from foundation_lab.collecting.receiver import Receiver

__all__ = ["Collected", "Receiver", "collect"]

__dir__ = __all__.copy  # completion offers only these
