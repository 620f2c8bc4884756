"""The light installation, from the project's folder `light`, and the advice that completes it.

The advice names the source of the installation: an installer would look the mere name of the
project up in a package index, where it may belong to another project.
"""

import sys

_PROJECT = "foundation-lab"

_BEYOND_LIGHT = frozenset({
    "IPython", "cloudpickle", "google", "httpx", "ipywidgets", "jinja2", "loky", "markdown_it",
    "numpy", "opentelemetry", "pandas", "plotly", "polars", "pyarrow", "pydantic", "pydantic_core",
    "re2", "rich", "ruamel", "scipy", "typer",
})  # fmt: skip
"""The top-level modules that the whole installation has, and the light one lacks."""


class MissingDependency(ModuleNotFoundError):
    """A feature needs a package that the light installation lacks."""


class MissingDependencies:
    """The last finder of modules: it says what to install if this package misses a dependency."""

    def find_spec(self, name: str, _path: object = None, _target: object = None) -> None:
        """Raise `MissingDependency` if an import statement of this package is about to fail."""
        if name not in _BEYOND_LIGHT:
            return
        importer = sys._getframe(1)
        while importer.f_back and importer.f_code.co_filename.startswith("<frozen importlib._boot"):
            importer = importer.f_back
        if not str(importer.f_globals.get("__name__")).startswith("foundation_lab."):
            return
        later_finders = sys.meta_path[sys.meta_path.index(self) + 1 :]
        if not any(finder.find_spec(name, None) for finder in later_finders):
            raise MissingDependency(
                f"This feature requires the package {name!r}, which is not included in the light "
                f"installation of foundation-lab; {_how_to_complete()}",
                name=name,
            )


def _how_to_complete() -> str:
    """Return the advice that replaces a light installation by the whole one from its source."""
    import json  # noqa: PLC0415  (rarely needed)
    from contextlib import suppress  # noqa: PLC0415
    from importlib import metadata  # noqa: PLC0415
    from pathlib import Path  # noqa: PLC0415
    from urllib.parse import urlsplit  # noqa: PLC0415
    from urllib.request import url2pathname  # noqa: PLC0415

    from foundation_lab._shell_hints.installation import how_to_install  # noqa: PLC0415

    with suppress(metadata.PackageNotFoundError, ValueError, KeyError):
        # Installers write this file (PEP 610), without any password of the URL.
        origin = json.loads(metadata.distribution(_PROJECT).read_text("direct_url.json") or "")
        if "vcs_info" in origin:
            url = f"{origin['vcs_info']['vcs']}+{origin['url']}@{origin['vcs_info']['commit_id']}"
            return how_to_install("--force-reinstall", f"{_PROJECT} @ {url}")
        folder = Path(url2pathname(urlsplit(origin["url"]).path))
        if "dir_info" in origin and folder.name == "light" and folder.is_dir():
            return how_to_install(str(folder.parent))
    return "install from the project's root folder instead of its 'light' folder"
