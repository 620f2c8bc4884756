"""Checks of the entry points that judge a run: is it good enough?"""

from __future__ import annotations

import json
import re
import warnings

from foundation_lab import Aggregates, Recording, lab, reporting
from tests.reporting.pages import read_table
from tests.verdicts.case import LIMITS, NAMES, PERIODS, Case, Run, command, words
from tests.verdicts.defects import DEFECTS
from tests.verdicts.oracle import ENOUGH, LIMIT, LONG, UNTIL
from tests.verdicts.sentences.figures import Figure

STANDSTILL = "stopped finishing at"


def check_judgements(case: Case) -> None:
    """Give the run to each entry point; in a thorough case, the run without faults, too."""
    for run in [case.faulty, case.healthy] if case.is_thorough else [case.faulty]:
        _check_success_rates(run)
        _check_gate(run)
        _check_answer(run)
        if _has_objectives(run):
            _check_objectives(run)
        if case.is_thorough:
            _check_page_and_cell(run)
            _check_files(run)
    if case.is_thorough:
        _check_sweep(case)
        _check_find(case)
        if case.system.is_function:
            _check_defect(case)
        else:
            _check_exit_codes(case.faulty)
            _check_exit_codes(case.healthy)


def _has_objectives(run: Run) -> bool:
    return not run.case.system.is_function and "requests" in run.truths


def _expect_verdict(run: Run, judge: str, passed: object, right: object, said: object) -> None:
    if right is not None:
        claim = f"{judge} {'passes a good' if right else 'stops a bad'} run"
        run.case.expect(claim, bool(passed) == right, run, said)


def _is_met(objective: dict) -> bool:
    return objective["verdict"] == "met"


def _should_pass(run: Run) -> bool | None:
    """Return the right verdict on the limit and the scenario's objective together."""
    verdicts = {run.main.meets_limit}
    if _has_objectives(run):
        verdicts.add(run.truth("requests", "web").meets_limit)
    return False if False in verdicts else None if None in verdicts else True


def _gate_should_pass(run: Run) -> bool | None:
    """Return the right verdict of a gate, whose limit also applies to the other kinds of work."""
    verdicts = {_should_pass(run)}
    for kind, truth in list(run.truths.items())[1:]:
        if truth.lost or not truth.is_only_cut_off:
            # A failed message may have been sent again, and an election's term is followed by
            # another. But nobody repeats the other sessions.
            is_final = kind == "sessions" and truth.pieces[0].group != "election"
            verdicts.add(truth.meets_limit if is_final else None)
    return False if False in verdicts else None if None in verdicts else True


def _check_success_rates(run: Run) -> None:
    expect, row = run.case.expect, run.gate.results.frame.row(0, named=True)
    for kind, truth in run.truths.items():
        share = row[f"{kind}.success"]
        expect(f"an experiment has the success of {kind}", truth.allows_success(share), share, run)
    of_main = row[f"{next(iter(run.truths))}.success"]
    expect("plain success is that of the main kind", row["success"] == of_main, row)
    if "requests" not in run.truths:
        return
    clients, truth = run.recording.frame("clients"), run.main
    counts = clients.select("started", "finished", "ok").sum().row(0)
    is_whole = counts == (len(truth.pieces), len(truth.ended), truth.ok)
    expect("the table of clients counts all", is_whole, clients, run)
    success = _success_of_requests(run.recording)
    expect(
        "that table agrees with the gate", abs(success - (of_main or 0)) < 1e-9, clients, of_main
    )


def _success_of_requests(recording: Recording) -> float:
    """Return the success rate of all clients together, or 0 if they have none."""
    return reporting.summarise(recording).requests.success or 0


def _check_gate(run: Run) -> None:
    case, gate, right = run.case, run.gate, _gate_should_pass(run)
    _expect_verdict(run, "the gate", gate, right, gate)
    for kind, truth in list(run.truths.items())[1:]:
        is_named = re.search(NAMES[kind], str(gate))
        if truth.lost >= 0.3 and len(truth.pieces) >= ENOUGH:
            case.expect("the gate names other work that fails", is_named, kind, run, gate)
        elif truth.lost == 0 and truth.is_only_cut_off:
            case.expect("the gate is silent on other work that succeeds", not is_named, run, gate)

    _check_aggregates(run)
    if run.main.stands_still:
        only_the_limit = {} if case.system.is_function else {"objectives": []}
        options = run.options | {"overrides": run.overrides | only_the_limit}
        gate = lab.gate(case.model, seeds=[case.seed], at_most={"p50": UNTIL}, workers=0, **options)
        case.expect("a standstill meets no limit on latency", not gate, run, gate)


def _check_aggregates(run: Run) -> None:
    case, kept = run.case, {"keep": "aggregates"}
    if case.system.is_function:
        kept = {"overrides": run.overrides | kept}
    gate = lab.gate(case.model, seeds=[case.seed], **run.options | kept, **LIMITS)
    _expect_verdict(run, "the gate on aggregates", gate, _gate_should_pass(run), gate)
    case.expect("the gates on events and aggregates agree", bool(gate) == bool(run.gate), run, gate)
    shares = [each.results.frame["success"].item() or 0 for each in (gate, run.gate)]
    case.expect("their success rates agree", abs(shares[0] - shares[1]) < 0.005, run, shares)


def _check_files(run: Run) -> None:
    """Check that a saved recording and saved aggregates keep the verdict on their open work."""
    case, loaded = run.case, lab.load(run.saved)
    clients = loaded.frame("clients")
    agrees = clients.equals(run.recording.frame("clients"))
    agrees = agrees and loaded.objective_table().to_dicts() == run.objectives
    case.expect("a saved recording has the same verdicts", agrees, clients, run)
    counted = lab.aggregate(case.model, seed=case.seed, **run.options)
    path = counted.save(case.folder / f"{run.name}.json")
    stored = reporting.summarise_aggregates(Aggregates.load(path)).requests
    agrees = abs((stored.success or 0) - _success_of_requests(run.recording)) < 0.005
    case.expect("saved aggregates have the same success", agrees, stored, clients)


def _check_objectives(run: Run) -> None:
    truth = run.truth("requests", "web")
    whole, *of_periods = run.objectives[: 1 + len(PERIODS)]  # the others are on lost work
    _expect_verdict(run, "an objective", _is_met(whole), truth.meets_limit, whole)
    for period, verdict in zip(PERIODS, of_periods, strict=True):
        right = truth.meets_limit_in(*period)
        _expect_verdict(run, "a period's objective", _is_met(verdict), right, verdict)


def _check_answer(run: Run) -> None:
    expect, truths, text = run.case.expect, run.truths.values(), run.answer.text
    expect("no defect is invented", not run.recording.facts.defects, text)
    if any(truth.lost >= 0.15 and len(truth.pieces) >= ENOUGH for truth in truths):
        expect("the answer reports trouble", run.answer.is_trouble, run, text)
    elif run.is_untouched and all(each.is_only_cut_off and not each.lost for each in truths):
        is_calm = not run.answer.is_trouble and all(map(_is_met, run.objectives))
        expect("the answer is calm without trouble", is_calm, run, text)
    if all(truth.stands_still for truth in truths):
        expect("the answer states a standstill", STANDSTILL in text, run, text)
    elif all(each.age < LONG / 3 for truth in truths for each in truth.open):
        expect("no standstill is invented", STANDSTILL not in text, run, text)


def _check_page_and_cell(run: Run) -> None:
    expect, answer = run.case.expect, run.answer
    page = lab.report(run.recording, run.case.folder / "report.html").read_text(encoding="utf-8")
    is_shown = _letters(answer.heading + answer.text) in _letters(words(page))
    expect("the page shows the answer", is_shown, answer)
    all_met = all(map(_is_met, run.objectives))
    is_marked = 'id="objectives" class="bad"' in page
    expect("the page marks unmet objectives", is_marked != all_met, run)
    for client, success in run.recording.frame("clients").select("client", "success").rows():
        (row,) = (each for each in read_table(page, "totals") if each["stream"] == client)
        share = re.split(" ?[✓✗]", row["error rate"].replace("\xa0", " "))[0]
        agrees = Figure("share", share).fits(1 - success)
        expect("the overview agrees with the table of clients", agrees, row, run)
    agrees = (STANDSTILL in run.cell) == (STANDSTILL in answer.text)
    expect("the cell agrees on a standstill", agrees, run.cell, answer)


def _letters(text: str) -> str:
    """Return the letters and digits of a text, which are the same in every format."""
    return re.sub(r"[\W_]", "", text)


def _check_exit_codes(run: Run) -> None:
    case = run.case
    setting = [case.model, "--set", f"faults={json.dumps(run.overrides['faults'])}"]
    done = command("gate", *setting, "--seeds", 1, "--workers", 0, "--at-least", f"success={LIMIT}")
    case.expect("the exit code of gate agrees", done.exit_code == int(not run.gate), done.output)
    if _has_objectives(run):
        code = int(not run.gate)
        done = command("run", *setting, "--no-report", "--quiet", "--out", f"{run.saved}_again")
        case.expect("the exit code of run agrees", done.exit_code == code, run, done.output)
        done = command(
            "run", *setting, "--keep", "aggregates", "--quiet", "--out", f"{run.saved}_counted.json"
        )
        case.expect("so does that with aggregates", done.exit_code == code, done.output)


def _check_sweep(case: Case) -> None:
    runs = (case.healthy, case.faulty)
    vary = {"faults": [run.overrides["faults"] for run in runs]}
    seeds = range(case.seed, case.seed + 3)
    results = lab.sweep(case.model, vary, seeds=seeds, until=UNTIL, progress=False, **LIMITS)
    for place, run in enumerate(runs):
        rows = results.frame.slice(place * len(seeds), len(seeds))
        # The losses of other work are pooled over the seeds, so one run's need not decide.
        right = _gate_should_pass(run)
        if right is not False or _should_pass(run) is False:
            _expect_verdict(run, "a sweep's limit", rows["met"][0], right, rows)
        gate = lab.gate(case.model, seeds=seeds, **run.options, **LIMITS)
        agrees = rows["met"].equals(gate.results.frame["met"]) and rows["met"].all() == bool(gate)
        case.expect("a sweep agrees with the gate", agrees, rows, gate)
    text = words(lab.report(results, case.folder / "sweep.html").read_text(encoding="utf-8"))
    is_quiet = "No setting differs clearly" in text
    if any(truth.is_harmed and truth.lost >= 0.5 for truth in case.faulty.truths.values()):
        case.expect("a sweep's verdict sees a gross harm", not is_quiet, case.faulty, text)
    elif case.faulty.is_untouched:
        case.expect("a sweep's verdict is quiet without harm", is_quiet, text)


def _check_find(case: Case) -> None:
    """Let `find` choose between the settings. It needs several seeds, so the harm must be gross."""
    healthy, faulty = case.healthy, case.faulty
    if healthy.main.lost or not (faulty.main.lost >= 0.15 or faulty.main.stands_still):
        return
    values = [faulty.overrides["faults"], healthy.overrides["faults"]]
    found = lab.find(case.model, "faults", values, until=UNTIL, progress=False, **LIMITS)
    case.expect("find rejects a bad setting", found.value != values[0], faulty, found)
    case.expect("find accepts a good setting", found, found)


def _check_defect(case: Case) -> None:
    kind, expect = case.system.defect, case.expect
    run, told = Run(case, "defective", {"faults": False, "defect": True}), DEFECTS[kind].words
    with warnings.catch_warnings(record=True, action="always") as caught:
        stored = Recording.load(run.saved).facts.defects
    texts = [str(each.message) for each in caught]
    expect("a defect warns once", sum(told in text for text in texts) == 1, kind, texts)
    expect("a defect is stored", [each.kind for each in stored] == [kind], kind, stored)
    statement, _, events = (stored[0].text if stored else "").partition(" Counterexample: ")
    answer = _letters(run.answer.text)
    is_first = run.answer.is_trouble and answer.startswith(_letters(statement))
    is_first = stored and is_first and _letters(events) in answer
    expect("a defect opens the answer", is_first, kind, run.answer)
    gate = run.gate
    expect("the gate stops a defect and names it", not gate and told in str(gate), kind, gate)
    short = run.options | {"until": 25}
    found = lab.find(case.model, "keep", ["aggregates", "events"], **short, **LIMITS)
    expect("find certifies no defect", not found, kind, found)
