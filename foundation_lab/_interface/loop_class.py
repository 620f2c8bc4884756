"""How the engine gets the class of its asyncio loop.

`virtual_runtime` is built on the engine, so the engine does not import it. The package's root knows
both, and sets `load`. A simulation calls it for its first coroutine, because asyncio is slow to
import.
"""

from collections.abc import Callable
from typing import Any

load: Callable[[], Any]
