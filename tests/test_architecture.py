import ast
import os
import re
import subprocess
import sys
import tomllib
from collections import defaultdict
from importlib import import_module
from pathlib import Path

import grimp
import pytest

from tests.manual.blocks import README, blocks_of
from tests.manual.editors import code_of

ROOT = Path(__file__).parents[1]
PACKAGE = "foundation_lab"

LINK = re.compile(r"\w+(?: & \w+)* --> \w+(?: & \w+)*")
LAYER = re.compile(r'(\w+)\["<b>.*</b><br>(.*)"\]')
NAMES_WITHOUT_A_NOUN = {"utils", "util", "helpers", "helper", "common", "misc", "manager"}
HEAVY = {
    "httpx",
    "jinja2",
    "numpy",
    "pandas",
    "plotly",
    "polars",
    "pyarrow",
    "scipy",
    "simpy",
}

INSTALLS_A_HOOK = re.compile(
    r"sys\.meta_path(\.(insert|append)|\[:\])|addaudithook\(|atexit\.register|register_at_fork\("
    r"|gc\.(callbacks\.append|set_threshold|disable)\(|sys\.set(trace|profile|_asyncgen_hooks)\("
    r"|signal\.signal\(|(?<![.\w])(?<!def )replaced(_below_mocks)?\("
    r"|^ +(asyncio|os|socket|sys|threading|time|warnings)\.\w+ = ",
    re.MULTILINE,
)

ONE_REQUEST = """
import inspect, sys
from foundation_lab import Backend, Simulation, Workload, lab, poisson

def model(seed=1):
    sim = Simulation(seed)
    Workload(sim, "web", poisson(rate=20), Backend(sim, "db", service_time=0.04).request)
    return sim

def note_call(frame, event, argument):
    if frame.f_code.co_flags & inspect.CO_OPTIMIZED:  # a function, and no module or class body
        files.add(frame.f_code.co_filename)

files = set()
sys.settrace(note_call)
lab.run(model, until=5).report("run.html")
sys.settrace(None)
print(*files, sep="\\n")
"""

EXAMPLE = re.compile(r"^```python$.*?^```$", re.MULTILINE | re.DOTALL)
CLASS = re.compile(r"^class ([A-Z]\w*)", re.MULTILINE)
LISTED_NAMES = re.compile(
    r"(?:^- |^\d+\. |Start\s+with\s+)((?:`[^`]+`(?:,\s+|\s+and\s+)?)+)", re.MULTILINE
)

Arrow = tuple[str, str]


def test_import_contracts_are_satisfied() -> None:
    lint_imports = Path(sys.executable).with_name("lint-imports")
    run = subprocess.run(
        [lint_imports, "--no-cache", "--no-logo"],
        cwd=ROOT,
        capture_output=True,
        text=True,
        check=False,
    )
    assert run.returncode == 0, run.stdout + run.stderr


def test_diagram_has_each_part_once_and_all_imports_follow_its_arrows() -> None:
    mermaid = diagram((ROOT / "ARCHITECTURE.md").read_text(encoding="utf-8"))
    placed = [
        (part, layer) for layer, parts in LAYER.findall(mermaid) for part in parts.split(", ")
    ]
    imports, layer_of = arrows_imported(), dict(placed)
    assert sorted(part for part, _ in placed) == sorted({part for pair in imports for part in pair})

    allowed = arrows_drawn(mermaid) | {(layer, layer) for layer in layer_of.values()}
    for _ in layer_of:
        allowed |= {(top, low) for top, middle in allowed for via, low in allowed if via == middle}
    against = {
        (high, low) for high, low in imports if (layer_of[high], layer_of[low]) not in allowed
    }
    assert {high for high, _ in against} == {"recording"}


def test_only_two_modules_import_upwards_even_for_types() -> None:
    layers = contract("layers")["layers"]
    height = {part: -depth for depth, layer in enumerate(layers) for part in layer.split(" | ")}
    graph = grimp.build_graph(PACKAGE, cache_dir=None)
    height_of = {module: height[module.split(".")[1]] for module in graph.modules - {PACKAGE}}
    upwards = {
        module.removeprefix(f"{PACKAGE}.")
        for module, own in height_of.items()
        for imported in graph.find_modules_directly_imported_by(module) - {PACKAGE}
        if height_of[imported] > own
    }
    assert upwards == {"recording.recording", "simulation.coroutines"}


def test_readme_example_loads_no_add_on(tmp_path: Path) -> None:
    add_ons = contract("addons")["protected_modules"]
    blocks = [block for block in blocks_of(README) if block.language in {"python", "pycon"}]
    example = [code_of(block) for block in blocks]
    check = f"import sys; loaded = sys.modules.keys() & {add_ons}; assert not loaded, loaded"
    program = "\n".join([*example, check])
    run = subprocess.run(
        [sys.executable, "-c", program], cwd=tmp_path, capture_output=True, text=True, check=False
    )
    assert run.returncode == 0, run.stderr
    assert (tmp_path / "shop.html").exists()


def test_every_module_with_a_process_wide_hook_is_documented() -> None:
    page = (ROOT / "docs/internals.md").read_text(encoding="utf-8")
    places = paths_in(page.partition("## Process-wide hooks")[2].partition("\n## ")[0])
    with_hooks = [
        module
        for module in (ROOT / PACKAGE).rglob("*.py")
        if INSTALLS_A_HOOK.search(module.read_text(encoding="utf-8"))
    ]

    assert with_hooks
    assert [each for each in with_hooks if not any(map(each.is_relative_to, places))] == []


def test_documented_hooks_and_private_interfaces_name_existing_modules() -> None:
    places = paths_in((ROOT / "docs/internals.md").read_text(encoding="utf-8"))
    assert [place for place in places if not place.exists()] == []


def test_architecture_names_existing_modules() -> None:
    page = (ROOT / "ARCHITECTURE.md").read_text(encoding="utf-8")
    places = set(paths_in(page)) - set(paths_in("`foundation_lab/` `__init__.py` `wording.py`"))
    assert len(places) > 50
    assert [place for place in places if not place.exists()] == []


def test_request_passes_every_file_that_the_architecture_names_for_it(tmp_path: Path) -> None:
    page = (ROOT / "ARCHITECTURE.md").read_text(encoding="utf-8")
    named = paths_in(page.partition("## One request")[2].partition("\n## ")[0])
    run = subprocess.run(
        [sys.executable, "-c", ONE_REQUEST],
        cwd=tmp_path,
        env=os.environ | {"FOUNDATION_LAB_PURE": "1"},
        capture_output=True,
        text=True,
        check=True,
    )
    called = {Path(file).as_posix().rpartition(PACKAGE)[2] for file in run.stdout.splitlines()}
    assert named
    assert {f"/{path.relative_to(ROOT / PACKAGE).as_posix()}" for path in named} - called == set()


def test_constants_name_existing_modules() -> None:
    """Many rules list our modules by name or prefix, and would silently miss one that has moved."""
    modules = grimp.build_graph(PACKAGE, cache_dir=None).modules
    named = set()
    for path in (ROOT / PACKAGE).rglob("*.py"):
        if re.search(rf'{{PRODUCT}}\.|"{PACKAGE}\.', path.read_text(encoding="utf-8")):
            module = import_module(".".join(path.relative_to(ROOT).with_suffix("").parts))
            for name, value in vars(module).items():
                values = value if isinstance(value, tuple | set | frozenset | dict) else [value]
                named |= {each for each in values if name.isupper() and isinstance(each, str)}
    ours = {name for name in named if re.fullmatch(rf"{PACKAGE}\.[\w.]+", name)}
    ours -= {f"{PACKAGE}.{name}" for name in ("lacks_outcomes", "origin", "start")}  # in exports
    assert len(ours) > 50
    assert {name for name in ours if not any(f"{m}.".startswith(name) for m in modules)} == set()


def test_only_the_command_line_imports_the_top_level_package() -> None:
    graph = grimp.build_graph(PACKAGE, exclude_type_checking_imports=True, cache_dir=None)
    assert graph.find_modules_that_directly_import(PACKAGE) <= {f"{PACKAGE}.cli.app"}


@pytest.mark.parametrize(
    "statement",
    [
        pytest.param("import foundation_lab", id="the package"),
        pytest.param("import foundation_lab.testing.plugin", id="the pytest plugin"),
        pytest.param(
            "sys.argv = ['foundation-lab', '--help']\n"
            "from foundation_lab.cli import main\n"
            "try: main()\n"
            "except SystemExit as end: assert not end.code, end.code\n",
            id="the help of the command line",
        ),
    ],
)
def test_startup_does_not_import_heavy_packages(statement: str) -> None:
    program = f"import sys\n{statement}\nprint(*sys.modules, file=sys.stderr)"
    run = subprocess.run(
        [sys.executable, "-c", program], cwd=ROOT, capture_output=True, text=True, check=False
    )
    assert run.returncode == 0, run.stderr
    assert HEAVY & set(run.stderr.split()) == set()


def test_run_does_not_import_the_modules_of_sections_that_its_file_lacks(tmp_path: Path) -> None:
    program = (
        "import sys\n"
        f"sys.argv = ['foundation-lab', 'run', 'first_run', '--until=1', r'--out={tmp_path}/run']\n"
        "from foundation_lab.cli import main\n"
        "try: main()\n"
        "finally: print(*sys.modules, file=sys.stderr)"
    )
    run = subprocess.run(
        [sys.executable, "-c", program], cwd=ROOT, capture_output=True, text=True, check=True
    )
    loaded = {name.removeprefix(f"{PACKAGE}.") for name in run.stderr.split()}
    assert "reporting.report" in loaded
    unused = {"agents", "alerting", "formats", "scenario.sections.fault_kinds", "telemetry.metrics"}
    assert not loaded & unused


def test_no_test_module_is_imported() -> None:
    imports = re.compile(r"^ *(from|import) tests[\w.]*\.test_", re.MULTILINE)
    modules = (ROOT / "tests").rglob("*.py")
    importing = [str(path) for path in modules if imports.search(path.read_text(encoding="utf-8"))]
    assert importing == [], "move what several test modules need to a module of its own"


def test_module_names_are_specific() -> None:
    modules = (ROOT / PACKAGE).rglob("*.py")
    assert [str(path) for path in modules if path.stem in NAMES_WITHOUT_A_NOUN] == []


def test_class_name_has_one_meaning_within_a_package() -> None:
    families = ROOT / PACKAGE / "telemetry/events"  # each has its own `Started`, `Failed` and so on
    homes = defaultdict(list)
    for module in (ROOT / PACKAGE).rglob("*.py"):
        if module.parent != families:
            path = module.relative_to(ROOT / PACKAGE)
            for name in CLASS.findall(EXAMPLE.sub("", module.read_text(encoding="utf-8"))):
                homes[path.parts[0], name].append(path.as_posix())

    assert homes["simulation", "Simulation"] == ["simulation/engine.py"]
    assert {name: paths for (_, name), paths in homes.items() if len(paths) > 1} == {}


def test_map_of_a_folder_lists_only_its_own_modules() -> None:
    listed = [
        ROOT / PACKAGE / folder / name.replace(".", "/")
        for folder, docstring in folder_docstrings().items()
        for names in LISTED_NAMES.findall(docstring)
        for name in re.findall(r"`(.+?)`", names)
    ]

    assert ROOT / PACKAGE / "recording/recorder" in listed
    modules = [path for path in listed if not (path / "__init__.py").exists()]
    assert [path for path in modules if not path.with_suffix(".py").exists()] == []


def test_add_ons_and_private_packages_say_so_first() -> None:
    docstrings = folder_docstrings()

    def starting_with(label: str) -> set[str]:
        return {folder for folder, text in docstrings.items() if text.startswith(label)}

    add_ons = {f"{PACKAGE}.{folder}".replace("/", ".") for folder in starting_with("Add-on: ")}
    assert add_ons == set(contract("addons")["protected_modules"])
    assert starting_with("Private: ") == {each for each in docstrings if each.startswith("_")}


def test_diagram_with_grouped_nodes_is_parsed_into_single_arrows() -> None:
    text = """
    Words before.

    ```mermaid
    flowchart TD
        %% a comment
        subgraph upper["what happens"]
            a["a: two words"]
        end
        a & b --> c & d
        c --> d
    ```
    """
    drawn = arrows_drawn(diagram(text))
    assert drawn == {("a", "c"), ("a", "d"), ("b", "c"), ("b", "d"), ("c", "d")}


def test_unsupported_arrow_is_rejected() -> None:
    with pytest.raises(ValueError, match=r"a -\.-> b"):
        arrows_drawn("flowchart TD\n    a -.-> b\n")


def contract(name: str) -> dict:
    """Return an import contract of the project."""
    settings = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))
    return next(
        each for each in settings["tool"]["importlinter"]["contracts"] if each["id"] == name
    )


def folder_docstrings() -> dict[str, str]:
    """Return the docstring of each folder by its path in the package, such as "services/retry"."""
    docstrings = {}
    for module in (ROOT / PACKAGE).rglob("__init__.py"):
        folder = module.parent.relative_to(ROOT / PACKAGE).as_posix()
        docstrings[folder] = ast.get_docstring(ast.parse(module.read_bytes())) or ""
    return docstrings


def paths_in(text: str) -> list[Path]:
    """Return the modules and folders of the package that a Markdown text names."""
    listed = re.findall(r"`([\w/]+(?:\.py|/))`", text)
    return [ROOT / PACKAGE / path for path in listed if not path.startswith("tests/")]


def diagram(text: str) -> str:
    """Return the first mermaid block of a Markdown page."""
    found = re.search(r"```mermaid\n(.*?)```", text, re.DOTALL)
    assert found, "no mermaid block"
    return found[1]


def arrows_drawn(mermaid: str) -> set[Arrow]:
    """Return the pairs (importer, imported) of a flowchart; `a & b --> c & d` gives four pairs."""
    arrows: set[Arrow] = set()
    for line in (raw.strip() for raw in mermaid.splitlines()):
        if LINK.fullmatch(line):
            tails, heads = (side.split(" & ") for side in line.split(" --> "))
            arrows |= {(tail, head) for tail in tails for head in heads}
        elif re.search(r"[-=.]>|---", line) and not line.startswith("%%"):
            message = f"{line!r}: an arrow is written `a & b --> c & d`"
            raise ValueError(message)
    return arrows


def arrows_imported() -> set[Arrow]:
    """Return the imports between top-level parts of the package, without type-checking imports."""
    graph = grimp.build_graph(PACKAGE, exclude_type_checking_imports=True, cache_dir=None)
    parts = {part for part in graph.find_children(PACKAGE) if not part.startswith(f"{PACKAGE}._")}
    for part in parts:
        graph.squash_module(part)
    return {
        (part.removeprefix(f"{PACKAGE}."), imported.removeprefix(f"{PACKAGE}."))
        for part in parts
        for imported in graph.find_modules_directly_imported_by(part) & parts - {part}
    }
