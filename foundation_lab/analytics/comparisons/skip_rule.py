"""When missing work counts as skipped, and how a headline says so.

The evidence comes from `skipped_steps`, which follows journeys, or from a sweep's totals.
"""

from __future__ import annotations

from statistics import NormalDist
from typing import Final

from foundation_lab.prose import code
from foundation_lab.units.formatting import share_text

LEAST_SHARE: Final = 0.05
"""The smallest fraction of a step's work that is worth a headline."""

_LEVEL: Final = 0.001


def is_skipped(missing: float, expected: float, noise: float, tries: int = 1) -> bool:
    """Return whether enough of the `expected` work is `missing` for no known reason.

    `noise` is the standard error of `missing`, and `tries` the number of such comparisons.
    """
    return missing > max(LEAST_SHARE * expected, -NormalDist().inv_cdf(_LEVEL / tries) * noise)


def skip_clause(step: str, least: float, most: float, client: str = "") -> str:
    """Return a clause on the share of a step's work that is skipped, which may be a range.

    >>> skip_clause("mail", 0.6, 0.6, "web")
    '60 % of the `mail` work for `web` was skipped'
    >>> skip_clause("mail", 0.5, 0.75)
    '50 % to 75 % of the `mail` work was skipped'
    """
    share = " to ".join(dict.fromkeys(map(share_text, (least, most))))
    return f"{share} of the {code(step)} work{client and f' for {code(client)}'} was skipped"
