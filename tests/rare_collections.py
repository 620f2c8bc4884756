"""A plugin whose import makes garbage collections as rare as in the command line.

Those during imports and at exit take a sixth of a short run of pytest.

PYTEST_DONT_REWRITE, because inner runs find this module imported already.
"""

import atexit
import gc

THRESHOLD = 100_000
"""The garbage collector's threshold; most objects end without it."""

gc.set_threshold(THRESHOLD)
atexit.register(gc.freeze)
