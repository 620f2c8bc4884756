"""List changed values as corrections.

Run ``python -m tests.released.values.correct TEST CASES KEYS``. `TEST` is the id of the test that
refutes the old values. `CASES` and `KEYS` are shell patterns, such as ``'q50-*' 'trends/*'``.
"""

import json
import sys
from fnmatch import fnmatchcase

from tests.released.releases import parts
from tests.released.values import stored
from tests.released.values.questions import CASES


def correct(test, cases, keys):
    corrections = stored.load_corrections()
    for name in (name for name in CASES if fnmatchcase(name, cases)):
        case, corrected = CASES[name], stored.corrected_values(name)
        today = case.answers()
        for path in parts(stored.FILE):
            released = stored.load(path).get(name, {})
            for each in stored.differences(released, today, corrected, is_healthy=case.is_healthy):
                if fnmatchcase(each.key, keys):
                    corrections.setdefault(test, {}).setdefault(name, {})[each.key] = each.found
    stored.CORRECTIONS.write_text(json.dumps(corrections, indent=1) + "\n", encoding="utf-8")


if __name__ == "__main__":
    correct(*sys.argv[1:])
