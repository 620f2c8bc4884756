"""The audit of files: from paths to findings."""

from __future__ import annotations

import ast
import math
from collections.abc import Iterable
from pathlib import Path
from textwrap import shorten

from foundation_lab._interface.garbage import RareCollections
from foundation_lab.sleep_audit.costs import cost
from foundation_lab.sleep_audit.durations import exactly
from foundation_lab.sleep_audit.finding import Audit, Finding, Problem, rounded
from foundation_lab.sleep_audit.project import Project
from foundation_lab.sleep_audit.purposes import PurposeGuess, classify
from foundation_lab.sleep_audit.replacements import replacement
from foundation_lab.sleep_audit.sites import SLEEPERS
from foundation_lab.sleep_audit.source_files import allowances, lines_that_allow, read_all
from foundation_lab.sleep_audit.wrappers import Place, Wrapper, find_places

_UNUSED = "this comment allows no sleep: there is none here"
_NO_REASON = "this comment gives no reason, so it allows nothing: '# lab: allow-sleep <reason>'"


def audit(paths: Iterable[str | Path]) -> Audit:
    """Find the sleeps in files and folders of Python code, without importing or running it.

    Raises:
        FileNotFoundError: A path does not exist.
    """
    with RareCollections():  # each would traverse millions of syntax nodes
        return _audit(*read_all(paths))


def _audit(texts: dict[str, str], unreadable: list[Problem]) -> Audit:
    project = Project(texts, SLEEPERS)
    places = find_places(project)
    wrappers: dict[ast.AST, Wrapper] = {p.wrapper.function: p.wrapper for p in places if p.wrapper}
    comments = {path: allowances(texts[path]) for path in texts if path not in project.problems}
    findings, used = [], set()
    for place in places:
        path, here = place.module.path, comments[place.module.path]
        comment = next((here[line] for line in lines_that_allow(place) if line in here), None)
        used.add((path, comment))
        allowed = comment.reason if comment and comment.reason else None
        try:
            findings.append(_finding(place, project, wrappers.get(place.scope), allowed))
        except RecursionError:
            project.problems[path] = Problem(path, place.site.node.lineno, "nested too deeply")
    problems = [
        Problem(path, each.line, _UNUSED if each.reason else _NO_REASON)
        for path, found in comments.items()
        for each in found.values()
        if not each.reason or (path, each) not in used
    ]
    return Audit(
        len(texts) + len(unreadable),
        tuple(sorted(findings, key=lambda f: (f.file, f.line, f.column, f.kind, f.call))),
        tuple(sorted([*unreadable, *project.problems.values(), *problems])),
    )


def _finding(
    place: Place, project: Project, around: Wrapper | None, allowed: str | None
) -> Finding:
    """Return the finding of a sleep; `around` is the wrapper that contains it, if that is used."""
    each, times, total = cost(place, project)
    purpose, confidence, evidence = _verdict(place, project, ())
    if around is not None:
        calls = f"{around.calls} call{'s' * (around.calls != 1)}"
        evidence, total = (
            (*evidence, f"its seconds are counted at {calls} of {around.name}"),
            exactly(0.0),
        )
    node, via = place.site.node, place.wrapper
    code = node.arg if isinstance(node, ast.arg) else ast.unparse(node)
    return Finding(
        file=place.module.path,
        line=node.lineno,
        column=node.col_offset + 1,
        test=place.module.qualified(node),
        kind=place.site.kind,
        call=shorten(code, 160, placeholder="…"),
        via=f"{via.name} ({via.module.path}:{via.function.lineno})" if via else None,
        seconds=_finite(each.exact),
        at_least=rounded(each.low),
        times=None if _finite(times.exact) is None else int(times.low),
        total=_finite(total.exact),
        total_at_least=rounded(total.low),
        purpose=purpose,
        confidence=confidence,
        evidence=evidence,
        replacement=replacement(place, each, purpose),
        allowed=allowed,
    )


def _verdict(place: Place, project: Project, callers: tuple[Wrapper, ...]) -> PurposeGuess:
    """Return the verdict on a sleep; a wrapper contributes that on the first sleep in it."""
    wrapper, inherited = place.wrapper, None
    if wrapper is not None and wrapper not in callers:
        inherited = _verdict(wrapper.places[0], project, (*callers, wrapper))
    return classify(place, cost(place, project).each, inherited)


def _finite(number: float | None) -> float | None:
    return None if number is None or math.isinf(number) else rounded(number)
