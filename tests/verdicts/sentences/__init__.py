"""Reads the findings that exist only as prose, and holds each figure against the raw events.

`reader` splits a text into clauses. The modules ``of_...`` have a template and a small check for
each kind of clause. If you reword a sentence, or add one, do the same here. Nothing in this folder
imports the package.
"""

from tests.verdicts.sentences import (  # noqa: F401  (each registers its templates)
    of_agents,
    of_resources,
    of_runs,
)
