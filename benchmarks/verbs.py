"""The CPU time of each verb from Python, the command line and pytest, for two sizes of run.

The model is in `shop.py`. *Cold* is a whole new process, with its imports and the run that the verb
needs. *Warm* is the verb alone in that process, on a new run, so it finds no cached table. Every
result is rendered as a notebook would show it. Each figure is measured once, on one core.

    python benchmarks/verbs.py [--requests 2000 20000] [VERB ...]
"""

from __future__ import annotations

import argparse
import os
import shlex
import subprocess
import sys
import tempfile
import time
import warnings
from contextlib import chdir
from pathlib import Path
from typing import TYPE_CHECKING, Any

from shop import RATES, shop, shop_with_a_rule

if TYPE_CHECKING:
    from collections.abc import Iterator

HERE = Path(__file__).resolve().parent

PYTHON = {
    "run": "lab.run(shop, **size).counts",
    "notebook cell": "run",
    "overview": "lab.overview(run)",
    "percentiles": "lab.percentiles(run)",
    "histogram": "lab.histogram(run)",
    "trends": "lab.trends(run)",
    "correlations": "lab.correlations(run)",
    "anomalies": "lab.anomalies(run)",
    "breakdown": "lab.breakdown(run)",
    "plot": "lab.plot(run).to_json()",
    "replay, compare": "lab.compare(run, lab.replay(run, overrides={'slots': 8}))",
    "impact": "lab.impact(run)",
    "explain": "lab.explain(lab.run(shop_with_a_rule, **size))",
    "report, HTML": "lab.report(run, f'{name}.html')",
    "report, Markdown": "lab.report(run, f'{name}.md')",
    "report, Excel": "lab.report(run, f'{name}.xlsx')",
    "report, PDF": "lab.report(run, f'{name}.pdf')",
    "save, load": "lab.load(run.save(name)).requests",
    "backtest": "lab.backtest(run, lab.read_rules('rules.yaml'))",
    "read": "lab.read('traces').calls",
    "investigate": "lab.investigate(lab.read('traces'))",
    "learn": "lab.learn('traces')",
    "check": "lab.check('learned.yaml', 'traces', seeds=2, workers=0)",
    "record": "record(requests)",
    "sweep, 4 runs": "lab.sweep(shop, {'slots': [4, 8]}, seeds=2, **study)",
    "gate, 3 runs": "lab.gate(shop, seeds=3, **study)",
    "find": "lab.find(shop, 'slots', [6, 8], 'web.p99', at_most=2, **study)",
    "fault_sweep": "lab.fault_sweep(shop, targets=['db'], faults=[Outage()], seeds=1, **study)",
    "fault_sweep, 4 schedules": "lab.fault_sweep(shop, targets=['mail'], schedules=4, **study)",
    "sensitivity, 4 runs": (
        "lab.sensitivity(shop, {'slots': (4, 8)}, 'web.p99', trajectories=2, **study)"
    ),
}
"""Expressions, as a user would type them; `_time_in_this_process` defines their names."""

COMMANDS = {
    "--help": "--help",
    "run": "run {model} --out {name}",
    "run --no-report": "run {model} --out {name} --no-report",
    "report": "report saved --out {name}.html",
    "compare": "compare saved other",
    "reproduce": "reproduce saved --model {function}",
    "export": "export saved --format chrome --out {name}",
    "print-events": "print-events saved",
    "alerts": "alerts saved rules.yaml",
    "import": "import traces --out {name}",
    "learn": "learn traces --out {name}.yaml",
    "sweep, 4 runs": "sweep {model} --vary slots=4,8 --seeds 2 --workers 0",
    "gate, 3 runs": "gate {model} --seeds 3 --workers 0",
    "find": "find {model} slots=6,8 --at-most web.p99=2s --workers 0",
    "fault-sweep": "fault-sweep {model} --target mail --schedules 4 --workers 0 --out {name}",
    "sensitivity": "sensitivity {model} slots=4..8 --trajectories 2 --workers 0",
    "check": "check learned.yaml traces --seeds 2 --workers 0",
    "audit-sleeps": "audit-sleeps {tests}",
    "validate": "validate learned.yaml",
}

TESTS = {
    "no fixture": "def test(_): pass",
    "assert_event": """
def test(_):
    sim = shop(seconds=SECONDS)
    with testing.assert_event(sim, "fault.struck", within=SECONDS): pass
""",
    "refute_event": """
def test(_):
    sim = shop(seconds=SECONDS)
    with testing.refute_event(sim, "request.finished", where=lambda e: e.time < 0, within=SECONDS):
        pass
""",
    "virtual_time": "def test(_, virtual_time): time.sleep(SECONDS)",
}

_RULES = """
groups:
  - name: shop
    interval: 1s
    rules:
      - alert: Errors
        expr: sum(rate(request_finished_total{outcome!="ok"}[5s])) > 1
"""

_CLI = ("-c", "import sys; from foundation_lab.cli import main; sys.exit(main())")
_FURTHER_TESTS = 3


def _record(requests: int) -> Any:
    """Record an application that makes one nested call for each request."""
    from foundation_lab import lab, telemetry  # noqa: PLC0415  (part of the cold time)

    with lab.record() as runs:
        for _ in range(requests):
            with telemetry.span("checkout"), telemetry.span("db"):
                pass
    return runs[0].calls


def _time_in_this_process(verb: str, requests: int) -> None:
    """Print the CPU time from the start to the first result, and that of the second result."""
    from foundation_lab import Outage, lab  # noqa: PLC0415  (part of the cold time)

    warnings.simplefilter("ignore")
    seconds = requests / sum(RATES.values())
    size = {"until": seconds, "overrides": {"seconds": seconds}}
    expression = compile(PYTHON[verb], verb, "eval")
    names = {"lab": lab, "shop": shop, "Outage": Outage, "record": _record, "requests": requests}
    names |= {"shop_with_a_rule": shop_with_a_rule}
    names |= {"size": size, "study": size | {"workers": 0}}
    began = 0.0
    for seed in (1, 2):
        names["name"] = f"{os.getpid()}_{seed}"
        if "run" in expression.co_names and verb != "run":
            names["run"] = lab.run(shop, seed=seed, **size)
        if seed == 2:
            began = time.process_time()
        result = eval(expression, names)  # noqa: S307  (a constant of this module)
        if hasattr(result, "_repr_html_"):
            result._repr_html_()
        print(time.process_time() - began)


def _python(*arguments: str) -> tuple[float, str]:
    """Run Python in the current folder; return its CPU time with all workers, and its output."""
    paths = os.pathsep.join([str(HERE), os.environ.get("PYTHONPATH", "")])
    variables = os.environ | {"PYTHONPATH": paths, "PYTHONDONTWRITEBYTECODE": ""}
    variables |= {"POLARS_MAX_THREADS": "1", "OPENBLAS_NUM_THREADS": "1"}
    before = os.times()
    done = subprocess.run(  # noqa: S603  (constants of this module)
        [sys.executable, *arguments], env=variables, capture_output=True, text=True, check=False
    )
    if done.returncode:
        raise SystemExit(f"{shlex.join(arguments)} failed:\n{done.stdout}{done.stderr}")
    after = os.times()
    user = after.children_user - before.children_user
    return user + after.children_system - before.children_system, done.stdout


def _time_test(code: str, seconds: float) -> tuple[float, float]:
    """Return the time of pytest with one such test, and what each further one adds."""
    times = []
    for count in (1, 1 + _FURTHER_TESTS):
        Path("test_verb.py").write_text(
            "import time, pytest\nfrom foundation_lab import testing\nfrom shop import shop\n"
            f"SECONDS = {seconds}\n"
            f"@pytest.mark.parametrize('_', range({count}))\n{code.strip()}\n",
            encoding="utf-8",
        )
        times.append(_python("-m", "pytest", "-q", "test_verb.py")[0])
    return times[0], max(0, times[1] - times[0]) / _FURTHER_TESTS


def _measure(requests: int, verbs: list[str]) -> Iterator[tuple[str, float, float | None]]:
    """Yield each verb with its cold and warm time. The current folder must be empty."""

    def chosen(table: dict[str, str]) -> list[str]:
        return [verb for verb in table if not verbs or verb.partition(",")[0] in verbs]

    seconds = requests / sum(RATES.values())
    function = shlex.quote(f"{HERE / 'shop.py'}:shop")
    tests = shlex.quote(str(HERE.parent / "tests" / "faults"))
    model = f"{function} --until {seconds} --set seconds={seconds}"
    Path("rules.yaml").write_text(_RULES, encoding="utf-8")
    for command in (
        f"run {model} --out saved --no-report",
        f"run {model} --out other --no-report --set slots=8",
        "export saved --format otlp --out traces",
        "learn traces --out learned.yaml",
    ):
        _python(*_CLI, *shlex.split(command))
    for verb in chosen(PYTHON):
        _, output = _python(str(HERE / "verbs.py"), "--here", verb, f"--requests={requests}")
        cold, warm = map(float, output.split()[-2:])
        yield f"Python: {verb}", cold, warm
    for number, verb in enumerate(chosen(COMMANDS)):
        names = {"model": model, "function": function, "tests": tests, "name": f"command{number}"}
        command = COMMANDS[verb].format_map(names)
        yield f"Command: {verb}", _python(*_CLI, *shlex.split(command))[0], None
    _time_test(TESTS["no fixture"], seconds)  # pytest compiles its plugins in the first run
    for verb in chosen(TESTS):
        yield f"pytest: {verb}", *_time_test(TESTS[verb], seconds)


def main() -> None:
    """Print a Markdown table for each size."""
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("verbs", nargs="*", metavar="VERB")
    parser.add_argument("--requests", nargs="+", type=int, default=[2_000, 20_000])
    parser.add_argument("--here", action="store_true", help=argparse.SUPPRESS)
    given = parser.parse_args()
    if given.here:
        _time_in_this_process(given.verbs[0], given.requests[0])
        return
    for requests in given.requests:
        print(f"\n| {requests:,} requests | cold, s | warm, s |\n|---|--:|--:|")
        with tempfile.TemporaryDirectory() as folder, chdir(folder):
            for verb, cold, warm in _measure(requests, given.verbs):
                shown = "" if warm is None else f"{warm:.2f}"
                print(f"| {verb} | {cold:.2f} | {shown} |", flush=True)


if __name__ == "__main__":
    main()
