"""All sleeps of a project: direct ones, and the uses of functions and fixtures that sleep."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import NamedTuple

from foundation_lab.sleep_audit.module import (
    Function,
    Module,
    fixture_name,
    fixture_option,
    last_name,
    parameters,
)
from foundation_lab.sleep_audit.project import Defined, Project
from foundation_lab.sleep_audit.sites import MAY_SLEEP, Site, SleepSearch


class Place(NamedTuple):
    """A sleep, the function or other scope that executes it, and the wrapper that it uses."""

    module: Module
    site: Site
    scope: ast.AST
    wrapper: Wrapper | None = None

    @property
    def statement(self) -> ast.stmt:
        """The statement that contains the sleep; for a busy wait, the loop."""
        nodes = (self.site.node, *self.module.above(self.site.node))
        return next(each for each in nodes if isinstance(each, ast.stmt))

    def neighbours(self) -> tuple[list[ast.stmt], list[ast.stmt]]:
        """Return the statements before and after the sleep in its block, the nearest first."""
        statement = self.statement
        fields = vars(self.module.parents[statement]).values()
        block = next(each for each in fields if isinstance(each, list) and statement in each)
        return block[: block.index(statement)][::-1], block[block.index(statement) + 1 :]


@dataclass(eq=False)
class Wrapper:
    """A function or fixture that sleeps, its sleeps, and the number of its uses."""

    module: Module
    function: Function
    places: list[Place] = field(default_factory=list)
    calls: int = 0

    @property
    def name(self) -> str:
        """The qualified name within the module."""
        return self.module.qualified(self.function)

    @property
    def provider(self) -> ast.AST:
        """The fixture that returns this inner function; otherwise the function itself."""
        outer, name = self.module.scope[self.function], self.function.name
        is_returned = fixture_name(outer) and any(
            isinstance(each, ast.Return | ast.Yield) and last_name(each.value) == name
            for each in ast.walk(outer)
        )
        return outer if is_returned else self.function


def find_places(project: Project) -> list[Place]:
    """Return all sleeps, direct and through wrappers."""
    texts = [text for text in project.texts.values() if "sleep" in text]
    aliases = {name for text in texts for pair in _RENAMED.findall(text) for name in pair if name}
    places: list[Place] = []
    for path, text in project.texts.items():
        if not (MAY_SLEEP.search(text) or any(alias in text for alias in aliases)):
            project.parse(path)  # notes syntax errors
        elif module := project.module(path):
            sites = SleepSearch(project, module, aliases).sites()
            places += [Place(module, site, module.scope[site.node]) for site in sites]
    wrappers: dict[ast.AST, Wrapper] = {}
    found = places
    while fresh := _new_wrappers(project, found, wrappers):
        names = {fixture_name(each.provider) or each.function.name for each in fresh.values()}
        modules = [project.module(path) for path, words in project.words.items() if names & words]
        found = [use for each in modules if each for use in _uses(project, each, names, fresh)]
        places = [*places, *found]
    for place in places:
        if place.wrapper is not None:
            place.wrapper.calls += 1
    return places


def _new_wrappers(
    project: Project, places: list[Place], wrappers: dict[ast.AST, Wrapper]
) -> dict[ast.AST, Wrapper]:
    """Add the functions around sleeps to `wrappers`, and return those that are new."""
    fresh: dict[ast.AST, Wrapper] = {}
    for place in places:
        module, site, function, _ = place
        if not isinstance(function, Function) or module.is_test(function) or site.kind == "passed":
            continue
        # Product code that sleeps only in a branch, or serves for ever, rarely delays a test.
        branches = any(isinstance(outer, _BRANCHES) for outer, _ in module.steps_up(site.node))
        for_ever = last_name(getattr(site.node, "func", None)) == "sleep_forever"
        if project.is_test_code(module.path) or not (branches or for_ever):
            if function not in wrappers:
                wrappers[function] = fresh[function] = Wrapper(module, function)
            wrappers[function].places.append(place)
    return fresh


def _uses(
    project: Project, module: Module, names: set[str], wrappers: dict[ast.AST, Wrapper]
) -> Iterator[Place]:
    """Yield the calls of wrappers in a module, and the requests for those that are fixtures."""
    called = module.with_aliases(names)
    fixtures = _fixtures(module, wrappers)
    for call in module.all(ast.Call):
        target = project.origin(module, call.func) if last_name(call.func) in called else None
        if not isinstance(target, Defined):
            continue
        node = target.node
        wrapper = fixtures.get(node.arg) if isinstance(node, ast.arg) else wrappers.get(node)
        if wrapper is None or wrapper.function is module.scope[call]:
            continue
        above = module.parents[call]
        above = module.parents[above] if isinstance(above, ast.Await) else above
        # An inner function that is an argument, as in `create_task(work())`, runs concurrently.
        is_step = isinstance(above, ast.stmt) or not wrapper.module.functions_around(
            wrapper.function
        )
        if is_step and not fixture_name(wrapper.function):
            yield Place(module, Site(call, "wrapper"), module.scope[call], wrapper)
    for function in module.functions():
        if fixtures and (module.is_test(function) or fixture_name(function)):
            for name, request in _requests(function):
                used = fixtures.get(name)
                if used and used.function is not function and _runs_for_each_use(used.function):
                    yield Place(module, Site(request, "fixture"), function, used)


def _fixtures(module: Module, wrappers: dict[ast.AST, Wrapper]) -> dict[str, Wrapper]:
    """Return the wrappers that a module can request, by name; the nearest definition wins."""
    visible = {}
    for each in sorted(wrappers.values(), key=lambda w: (w.module is module, len(w.module.path))):
        name, path = fixture_name(each.provider), each.module.path
        inherited = path.endswith("conftest.py") and module.path.startswith(
            path[: -len("conftest.py")]
        )
        imported = any(isinstance(b, str) for b in module.lookup(each.function.name, module.tree))
        if name and (each.module is module or inherited or imported):
            visible[name] = each
    return visible


def _requests(function: Function) -> Iterator[tuple[str, ast.arg | ast.expr]]:
    yield from ((each.arg, each) for each in parameters(function))
    for mark in function.decorator_list:
        if isinstance(mark, ast.Call) and last_name(mark.func) == "usefixtures":
            yield from ((str(getattr(each, "value", "")), each) for each in mark.args)


def _runs_for_each_use(function: Function) -> bool:
    is_narrow = fixture_option(function, "scope", "function") == "function"
    return is_narrow and not fixture_option(function, "autouse")


_BRANCHES = (ast.If, ast.While, ast.ExceptHandler, ast.IfExp, ast.Match)
_RENAMED = re.compile(r"\bsleep\w* as (\w+)|\b(\w+) = [\w.]*sleep\w*[ \t]*(?:#|\r?$)", re.MULTILINE)
