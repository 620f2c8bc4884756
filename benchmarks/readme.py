"""The CPU time of the README's example with its imports, beside that in another checkout.

Both checkouts run this README's code in turn, each time in a new process. Build the compiled core
in both or in neither.

    python benchmarks/readme.py OTHER_CHECKOUT [ROUNDS]
"""

import os
import re
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]


def cost(checkout: Path) -> float:
    readme = (ROOT / "README.md").read_text(encoding="utf-8")
    code = "\n".join(re.findall(r"```python\n(.*?)```", readme, re.DOTALL))
    before = os.times()
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "example.py").write_text(code, encoding="utf-8")
        environment = os.environ | {"PYTHONPATH": str(checkout)}
        subprocess.check_output([sys.executable, "example.py"], cwd=folder, env=environment)
    after = os.times()
    return (
        after.children_user + after.children_system - before.children_user - before.children_system
    )


def main(other: Path, rounds: int = 5) -> None:
    if not (other / "foundation_lab").is_dir():
        sys.exit(f"{other} is not a checkout of foundation_lab")
    _, *pairs = [(cost(ROOT), cost(other)) for _ in range(1 + rounds)]  # the first one compiles
    here, there = map(statistics.median, zip(*pairs, strict=True))
    ratios = [ours / theirs for ours, theirs in pairs]
    print(
        f"{here:.2f} s here and {there:.2f} s there: {statistics.median(ratios):.2f} "
        f"(rounds from {min(ratios):.2f} to {max(ratios):.2f})"
    )


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    main(Path(sys.argv[1]).resolve(), *map(int, sys.argv[2:]))
