"""Add-on: records a running application, in any language, over OpenTelemetry's protocol (OTLP).

Start with `collection`.

- `receiver`, `server`: accept OTLP requests and only append them to files.
- `spool`: the folder that contains those files.
- `growing`: reads the spool as a recording while it is still being written.
- `alarms`: evaluates alert rules on that recording.
- `command`, `environment`: launch the application and set its environment variables.
"""

from foundation_lab.collecting.collection import Collected, collect
from foundation_lab.collecting.receiver import Receiver

__all__ = ["Collected", "Receiver", "collect"]

__dir__ = __all__.copy  # completion offers only these
