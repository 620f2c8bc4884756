"""Checks of the entry points that judge a run: is it good enough?"""

from __future__ import annotations

import json
import re
import warnings

from foundation_lab import Recording, lab
from tests.verdicts.case import NAMES, PERIODS, Case, Run, command, words
from tests.verdicts.defects import DEFECTS
from tests.verdicts.oracle import ENOUGH, LIMIT, LONG
from tests.verdicts.systems import UNTIL

LIMITS = {"at_least": {"success": LIMIT}, "workers": 0}
STANDSTILL = "stood still"


def check_judgements(case: Case) -> None:
    """Give both runs to each entry point."""
    runs = (case.healthy, case.faulty)
    vary = {"faults": [run.overrides["faults"] for run in runs]}
    options = {
        "until": UNTIL,
        "keep": None if case.system.is_function else "events",
        "progress": False,
    }
    metrics = ["success", "met", *(f"{kind}.success" for kind in case.healthy.truths)]
    results = lab.sweep(case.model, vary, seeds=[case.seed], metrics=metrics, **options, **LIMITS)
    for run, row in zip(runs, results.frame.to_dicts(), strict=True):
        _check_success_rates(run, row)
        _check_limits(run, row)
        _check_answer(run)
        if _has_objectives(run):
            _check_objectives(run)
    _check_find(case)
    if case.system.defect:
        _check_defect(case)


def _has_objectives(run: Run) -> bool:
    return not run.case.system.is_function and "requests" in run.truths


def _expect_verdict(run: Run, judge: str, passed: object, right: object, said: object) -> None:
    if right is not None:
        claim = f"{judge} {'passes a good' if right else 'stops a bad'} run"
        run.case.expect(claim, bool(passed) == right, run, said)


def _should_pass(run: Run) -> bool | None:
    """Return the right verdict on the limit and the scenario's objective together."""
    verdicts = {run.main.meets_limit}
    if _has_objectives(run):
        verdicts.add(run.truth("requests", "web").meets_limit)
    return False if False in verdicts else None if None in verdicts else True


def _check_success_rates(run: Run, row: dict) -> None:
    expect = run.case.expect
    for kind, truth in run.truths.items():
        share = row[f"{kind}.success"]
        expect(f"a sweep has the success of {kind}", truth.allows_success(share), share, run)
    of_main = row[f"{next(iter(run.truths))}.success"]
    expect("plain success is that of the main kind", row["success"] == of_main, row)
    if "requests" not in run.truths:
        return
    total, truth = run.summary.requests, run.main
    counts = (len(truth.pieces), len(truth.ended), truth.ok)
    expect(
        "the summary counts all", (total.started, total.finished, total.ok) == counts, total, run
    )
    expect("the summary agrees with the sweep", abs(total.success - of_main) < 1e-9, total, of_main)
    shown = float(re.search(r"Success rate</span><b[^>]*>([\d.]+)", run.page)[1])
    expect("the key figure agrees with the summary", abs(shown - 100 * total.success) < 0.1, shown)


def _check_limits(run: Run, row: dict) -> None:
    case, right = run.case, _should_pass(run)
    _expect_verdict(run, "a sweep's limit", row["met"], right, row["success"])
    gate = lab.gate(case.model, seeds=[case.seed], **run.options, **LIMITS)
    _expect_verdict(run, "the gate", gate, right, gate)
    case.expect("the gate agrees with the sweep", bool(gate) == bool(row["met"]), run, gate)
    for kind, truth in list(run.truths.items())[1:]:
        is_named = re.search(NAMES[kind], str(gate))
        if truth.lost >= 0.3 and len(truth.pieces) >= ENOUGH:
            case.expect("the gate names other work that fails", is_named, kind, run, gate)
        elif truth.lost == 0 and truth.is_only_cut_off:
            case.expect("the gate is silent on other work that succeeds", not is_named, run, gate)

    estimated = {"keep": "aggregates"}
    if case.system.is_function:
        estimated = {"overrides": run.overrides | estimated}
    estimate = lab.gate(case.model, seeds=[case.seed], **run.options | estimated, **LIMITS)
    _expect_verdict(run, "the gate on aggregates", estimate, right, estimate)
    if not case.system.is_function:
        flags = ["--seeds", 1, "--workers", 0, "--at-least", f"success={LIMIT}", *_flags(run)]
        done = command("gate", case.model, *flags)
        case.expect("the gate's exit code agrees", done.exit_code == int(not gate), done.output)
    if run.main.stands_still:
        gate = lab.gate(
            case.model, seeds=[case.seed], at_most={"p50": UNTIL}, workers=0, **run.options
        )
        case.expect("a standstill meets no limit on latency", not gate, run, gate)


def _flags(run: Run) -> list[str]:
    return ["--set", f"faults={json.dumps(run.overrides['faults'])}"]


def _check_objectives(run: Run) -> None:
    case, truth = run.case, run.truth("requests", "web")
    whole, *of_periods = run.summary.objectives
    _expect_verdict(run, "an objective", whole.met, truth.meets_limit, whole)
    for period, verdict in zip(PERIODS, of_periods, strict=True):
        right = truth.meets_limit_in(*period)
        _expect_verdict(run, "a period's objective", verdict.met, right, verdict)
    out = case.folder / f"{run.name}_by_command"
    done = command("run", case.model, "--no-report", "--quiet", "--out", out, *_flags(run))
    case.expect("the run's exit code agrees", done.exit_code == int(not whole.met), run, whole)


def _check_answer(run: Run) -> None:
    expect, truths = run.case.expect, run.truths.values()
    is_alarm = run.answer.startswith("What went wrong")
    if any(truth.lost >= 0.15 and len(truth.pieces) >= ENOUGH for truth in truths):
        expect("the answer reports trouble", is_alarm, run, run.answer)
    elif all(
        each.pieces == each.usual and each.is_only_cut_off and not each.lost for each in truths
    ):
        expect("the answer is calm without trouble", not is_alarm, run, run.answer)

    cell = words(run.recording._repr_html_())
    if all(truth.stands_still for truth in truths):
        opening = run.answer.split(". ")[0]
        expect("the answer opens with a standstill", STANDSTILL in opening, run, run.answer)
        expect("the cell names a standstill", STANDSTILL in cell, run, cell)
    elif all(truth.silence < LONG / 10 and not truth.hung for truth in truths):
        expect("no standstill is invented", STANDSTILL not in run.answer + cell, run, run.answer)


def _check_find(case: Case) -> None:
    """Let `find` choose between the settings. It needs several seeds, so the harm must be gross."""
    healthy, faulty = case.healthy, case.faulty
    if healthy.main.lost or not (faulty.main.lost >= 0.15 or faulty.main.stands_still):
        return
    values = [faulty.overrides["faults"], healthy.overrides["faults"]]
    found = lab.find(case.model, "faults", values, until=UNTIL, progress=False, **LIMITS)
    case.expect("find rejects a bad setting", found.value != values[0], faulty, found)
    case.expect("find accepts a good setting", found, found)
    verdict = str(found.results)
    case.expect("a sweep's verdict sees the harm", "No metric changes" not in verdict, verdict)


def _check_defect(case: Case) -> None:
    kind, expect = case.system.defect, case.expect
    for run in (case.healthy, case.faulty):
        expect(
            "no defect is invented", not run.recording.facts.defects, run.recording.facts.defects
        )
    run, told = Run(case, "defective", {"faults": False, "defect": True}), DEFECTS[kind].words
    with warnings.catch_warnings(record=True, action="always") as caught:
        stored = Recording.load(run.saved).facts.defects
    texts = [str(each.message) for each in caught]
    expect("a defect warns once", sum(told in text for text in texts) == 1, kind, texts)
    expect("a defect is stored", [each.kind for each in stored] == [kind], kind, stored)
    is_first = stored and run.answer.startswith(f"What went wrong {stored[0].text}")
    expect("a defect opens the answer", is_first, kind, run.answer)
    gate = lab.gate(case.model, seeds=[case.seed], **run.options, **LIMITS)
    expect("the gate stops a defect and names it", not gate and told in str(gate), kind, gate)
    short = run.options | {"until": 25}
    found = lab.find(case.model, "keep", ["aggregates", "events"], **short, **LIMITS)
    expect("find certifies no defect", not found, kind, found)
