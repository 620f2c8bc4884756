"""Names the model function of a file for a hint, without importing the file."""

from __future__ import annotations

import ast
from pathlib import Path


def model_reference(file: object) -> str:
    """Return a reference such as ``model.py:shop`` to the function that is most likely the model.

    That is a public one which builds a simulation or takes a seed, or else any that is not a
    process. Among equals it is the first one, since variants tend to follow it.
    """
    try:
        statements = ast.parse(Path(str(file)).expanduser().read_bytes()).body
    except (OSError, SyntaxError, ValueError):
        statements = []
    functions = [
        each
        for each in statements
        if isinstance(each, ast.FunctionDef | ast.AsyncFunctionDef)
        and not each.name.startswith("_")
    ]
    if not functions:
        return f"{file}:FUNCTION"
    return f"{file}:{max(functions, key=_signs_of_a_model).name}"


def _signs_of_a_model(function: ast.FunctionDef | ast.AsyncFunctionDef) -> tuple[bool, ...]:
    parameters = {each.arg for each in (*function.args.args, *function.args.kwonlyargs)}
    builds = any(name in ast.unparse(function) for name in ("Simulation(", "Environment("))
    yields = any(isinstance(each, ast.Yield | ast.YieldFrom) for each in ast.walk(function))
    return builds, "seed" in parameters, function.name != "main", not yields
