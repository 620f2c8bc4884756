"""A secret argument reaches no output, whichever text of the model quotes it."""

import asyncio
import warnings
import zipfile

import polars as pl
import pytest

from foundation_lab import Backend, CustomService, Simulation, Workload, lab, poisson
from foundation_lab.errors import ServiceError, SimulationFailed

MARKER = "made-up-marker"
"""It has no form of a secret, so only the name of its argument gives it away."""


def shop(seed=1, *, api_key="", fails=False):
    class Provider(CustomService):
        def request(self):
            yield 0.1
            raise ServiceError(f"the provider refused {api_key}")

        def violations(self):
            return [f"{api_key} is still logged in"]

    async def log_in():
        raise PermissionError(f"the provider refused {api_key}")

    async def main():
        task = asyncio.create_task(log_in())
        while task:  # noqa: ASYNC110  (the task is kept, but never awaited)
            await asyncio.sleep(1)  # lab: allow-sleep it is on the virtual clock

    sim = Simulation(seed)
    Workload(sim, "web", poisson(5), Backend(sim, "db", service_time=0.05).request)
    Workload(sim, "payments", poisson(5), Provider(sim, "provider").request)
    sim.task(main())
    if fails:
        sim.call_in(1, lambda: {}[api_key])
    return sim


def text_in(file):
    if file.suffix == ".parquet":
        return str(pl.read_parquet(file).rows())
    if zipfile.is_zipfile(file):
        with zipfile.ZipFile(file) as archive:
            return str([archive.read(name) for name in archive.namelist()])
    return file.read_text(encoding="utf-8")


def test_marker_is_in_no_file_cell_warning_or_error(tmp_path):
    options = {"until": 2, "overrides": {"api_key": MARKER}, "progress": False}
    many = {"seeds": 2, "workers": 0, **options}
    with warnings.catch_warnings(record=True, action="always") as warned:
        run = lab.run(shop, **options)
        aggregates = lab.aggregate(shop, **options)
        with pytest.raises(SimulationFailed) as failed:
            lab.run(shop, until=2, overrides={"api_key": MARKER, "fails": True})
        sweep = lab.sweep(
            shop,
            {"fails": [False, True]},
            measure=lambda _: {"note": f"used {MARKER}"},
            out=tmp_path / "sweep",
            **many,
        )
        gate = lab.gate(shop, at_least={"success": 0.1}, **many)
        run.save(tmp_path / "run")
        aggregates.save(tmp_path / "aggregates.json")
        failed.value.recording.save(tmp_path / "failed")
        lab.report(run, tmp_path / "run.html")
        lab.report(run, tmp_path / "run.xlsx")
        lab.report(sweep, tmp_path / "sweep.html")

    outputs = {file: text_in(file) for file in tmp_path.rglob("*") if file.is_file()}
    for result in (run, aggregates, sweep, gate):
        cell = getattr(result, "_repr_html_", str)()
        outputs[type(result)] = f"{result} {result!r} {cell}"
    outputs["warnings"] = str([str(warning.message) for warning in warned])
    outputs["error"] = str(failed.value)
    assert [place for place, text in outputs.items() if MARKER in text] == []
    for place in (tmp_path / "run/manifest.json", tmp_path / "run.html", "warnings", "error"):
        assert "***" in outputs[place]
    assert [defect.kind for defect in run.facts.defects] == ["bug", "violation"]
