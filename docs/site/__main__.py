"""Build the manual as a site: ``python -m docs.site [FOLDER]``, by default in build/docs.

The pages are copied to FOLDER/pages with public names linked, the reference of the Python names
and commands is added, and Zensical writes FOLDER/site. Any warning fails the build.
"""

from __future__ import annotations

import posixpath
import re
import shutil
import subprocess
import sys
from collections import Counter
from pathlib import Path

from ruamel.yaml import YAML

from docs.site import overview, reference
from docs.site.generated import NOTICE

ROOT = Path(__file__).parents[2]
NOT_SEARCHED = "---\nsearch:\n  exclude: true\n---\n"
"""The front matter of the notebooks, benchmarks and changelog, which would outrank the manual."""
CODE_OR_LINK = re.compile(
    r"^ *```.*?^ *```|^#[^\n]*|"
    r"\[(?P<text>(?:[^\[\]]|\[[^\]]*\])*)\]\((?P<target>[^)\s]+)\)|`(?P<name>[^`\n]+)`",
    re.DOTALL | re.MULTILINE,
)


def build(folder: Path) -> int:
    """Build the site from the pages that `stage` has written, and return the exit code."""
    command = [sys.executable, "-m", "zensical", "build", "--strict", "--clean"]
    done = subprocess.run(command, cwd=folder, check=False, stderr=subprocess.PIPE, text=True)
    sys.stderr.write(done.stderr)
    if done.returncode or "griffe:" in done.stderr:  # --strict ignores warnings on docstrings
        return 1
    (worker,) = folder.glob("site/assets/javascripts/workers/search.*.js")
    worker.write_bytes(worker.read_bytes() + (ROOT / "docs/site/search.js").read_bytes())
    return 0


def stage(folder: Path) -> None:
    """Write the pages and the configuration that Zensical reads."""
    target = folder / "pages"
    shutil.rmtree(target, ignore_errors=True)
    names = reference.public_names()
    links = _links(names)
    pages = dict(reference.pages(names))
    files = {ROOT / "docs/site/site.css"}
    linked = [ROOT / "benchmarks/results.md", *ROOT.glob("notebooks/*/*.md")]
    for page in [*ROOT.glob("*.md"), *linked, *ROOT.glob("docs/**/*.md")]:
        text = page.read_text(encoding="utf-8").removeprefix(f"{NOTICE}\n\n")
        is_left_out = page.parent.name in {"with_outputs", "benchmarks"} or page.stem == "CHANGELOG"
        if page == ROOT / "docs/api.md":
            pages["api.md"] = _with_reference_links(text, names)
            continue
        front_matter = NOT_SEARCHED if is_left_out else ""
        pages[path_in_site(page)] = front_matter + _linked(text, page, links, files)
    contents = {path: text.encode() for path, text in pages.items()}
    contents |= {path_in_site(file): file.read_bytes() for file in files if file.suffix != ".md"}
    for path, content in contents.items():
        (target / path).parent.mkdir(parents=True, exist_ok=True)
        (target / path).write_bytes(content)
    yaml = YAML(typ="safe")
    settings = yaml.load(ROOT / "docs/site/site.yml")
    settings["plugins"][-1]["mkdocstrings"]["handlers"]["python"]["paths"] = [str(ROOT)]
    sections = {title: entries for each in settings["nav"] for title, entries in each.items()}
    sections["API reference"] += _api_navigation(names)
    sections["Start"].append({"Notebooks": _below("project/notebooks/with_outputs/", pages)})
    sections["Reference"] += [
        {"Scenario keys": _below("reference/keys/", pages)},
        {"Events": _below("reference/events/", pages)},
    ]
    yaml.dump(settings, folder / "mkdocs.yml")


def _api_navigation(names: list[reference.Name]) -> list[object]:
    """Return the sidebar of the API reference: `lab`, the main names by task, other packages."""
    page_of = {each.value: each.page for each in names}
    # A method, such as `Simulation.add_objectives`, has no page of its own.
    pages = {
        name: page_of.get(overview.value_of(name))
        for main in overview.MAIN_NAMES.values()
        for name in main
    }
    tasks = [
        {task: [{name: pages[name]} for name in main if pages[name]]}
        for task, main in overview.MAIN_NAMES.items()
    ]
    # An index page is merged into the section that contains it, so each one gets its own section.
    lab, *others = [{package: [f"reference/{package}/index.md"]} for package in reference.PACKAGES]
    return [lab, *tasks, {"Other packages": others}]


def _below(folder: str, pages: dict[str, str]) -> list[str]:
    """Return the pages of a folder, with its index first."""
    inside = [page for page in pages if page.startswith(folder)]
    return sorted(inside, key=lambda page: (page != f"{folder}README.md", page))


def path_in_site(file: Path) -> str:
    """Return the path below the site's pages for a file of the project."""
    path = file.relative_to(ROOT).as_posix()
    if path == "README.md":
        return "index.md"
    if path == "docs/README.md":
        return "manual.md"
    return path.removeprefix("docs/") if path.startswith("docs/") else f"project/{path}"


def _links(names: list[reference.Name]) -> dict[str, str]:
    """Return the pages by the names that can mean nothing else: `Retry`, `lab.run`, `wait_for`."""
    counts = Counter(each.name for each in names)
    links = {
        ".".join(path.split(".")[-2:]): each.page
        for each in names
        for path in (each.path, *each.aliases)
    }
    distinct = [each for each in names if counts[each.name] == 1 and re.search("[A-Z_]", each.name)]
    return links | {each.name: each.page for each in distinct}


def _with_reference_links(text: str, names: list[reference.Name]) -> str:
    """Return the API overview with links to reference pages instead of source files."""
    page_of = {each.value: each.page for each in names}

    def replace(found: re.Match[str]) -> str:
        name = found["name"]
        value = overview.value_of(name)
        if value in page_of:
            return f"[`{name}`]({page_of[value]})"
        if name in reference.PACKAGES:
            return f"[`{name}`](reference/{name}/index.md)"
        owner = overview.value_of(name.rpartition(".")[0])
        return f"[`{name}`]({page_of[owner]}#{value.__module__}.{value.__qualname__})"

    return re.sub(r"\[`(?P<name>[\w.]+)`\]\(\.\./foundation_lab/[^)]+\)", replace, text)


def _linked(text: str, page: Path, links: dict[str, str], files: set[Path]) -> str:
    """Return a page with links for the site; add the files that it links to `files`."""
    here = posixpath.dirname(path_in_site(page)) or "."
    unused = dict(links)

    def replace(found: re.Match[str]) -> str:
        if found["target"] and not re.match("https?:|#", found["target"]):
            path, mark, anchor = found["target"].partition("#")
            files.add(file := (page.parent / path).resolve())
            return f"[{found['text']}]({posixpath.relpath(path_in_site(file), here)}{mark}{anchor})"
        target = unused.pop((found["name"] or "").partition("(")[0], None)  # its first mention
        return f"[{found[0]}]({posixpath.relpath(target, here)})" if target else found[0]

    return CODE_OR_LINK.sub(replace, text)


if __name__ == "__main__":
    output = Path(sys.argv[1]) if sys.argv[1:] else ROOT / "build/docs"
    stage(output)
    sys.exit(build(output))
