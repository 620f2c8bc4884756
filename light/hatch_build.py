"""The build steps that give the light project the version, extras and files of the full one.

Both projects have one name and version, so an installer may keep either wheel in place of the
other. That is harmless only because the two wheels have the same files.
"""

# ruff: noqa: INP001  (a build script, in no package)

import re
import runpy
import tomllib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface
from hatchling.metadata.plugin.interface import MetadataHookInterface

COPY = "full"
"""The folder of a source distribution that has the sources of the full project."""

HERE = Path(__file__).resolve().parent
FULL = HERE / COPY if (HERE / COPY).is_dir() else HERE.parent
SETTINGS = tomllib.loads((FULL / "pyproject.toml").read_text("utf-8"))


class FullMetadata(MetadataHookInterface):
    """Sets the version and the extras."""

    def update(self, metadata: dict[str, Any]) -> None:
        """Take them from the full project, whose dependencies become the extra `full`."""
        project = SETTINGS["project"]
        source = (FULL / SETTINGS["tool"]["hatch"]["version"]["path"]).read_text("utf-8")
        (metadata["version"],) = re.findall(r'^__version__ = "(.+)"', source, re.MULTILINE)
        extras = {**project["optional-dependencies"], "full": project["dependencies"]}
        del extras["dev"]  # for work on the package itself
        metadata["optional-dependencies"] = extras


class FullFiles(BuildHookInterface):
    """Adds the files of the full project to a wheel or a source distribution."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        """List the files, and compile the core of a wheel."""
        wheel = SETTINGS["tool"]["hatch"]["build"]["targets"]["wheel"]
        places = {package: package for package in wheel["packages"]} | wheel["force-include"]
        self._core = None
        if self.target_name == "sdist":
            sources = [*places, "LICENSE", "hatch_build.py", "pyproject.toml"]
            places = {source: f"{COPY}/{source}" for source in sources}
        else:
            places = {} if version == "editable" else places | {"LICENSE": "foundation_lab/LICENSE"}
            self._core = self._core_hook()
            self._core.initialize(version, build_data)
        for source, target in places.items():
            for file in _files(FULL / source, wheel["exclude"]):
                path = Path(target, file.relative_to(FULL / source))
                build_data["force_include"][str(file)] = path.as_posix()

    def finalize(self, *build: object) -> None:
        """Remove the compiler's files."""
        if self._core is not None:
            self._core.finalize(*build)

    def _core_hook(self) -> BuildHookInterface:
        hook = runpy.run_path(str(FULL / "hatch_build.py"))["CompiledCore"]
        build = self.build_config, self.metadata, self.directory, self.target_name, self.app
        return hook(str(FULL), {}, *build)


def _files(source: Path, excluded: list[str]) -> Iterator[Path]:
    """Yield a file, or the files in a folder without the caches of Python and Jupyter."""
    for path in [source, *sorted(source.rglob("*"))]:
        is_cached = {"__pycache__", ".ipynb_checkpoints"} & set(path.relative_to(FULL).parts)
        if path.is_file() and not is_cached and not any(map(path.match, excluded)):
            yield path
