"""Makes the documented edits for a new latency column, and prints the resulting outputs as JSON."""

import json
import sys
from importlib.machinery import SourceFileLoader
from tempfile import TemporaryDirectory

EDITS = {
    "analytics.metrics.table": ('Metric("in_flight"', 'Metric("fastest", SECONDS, "fastest"), {}'),
    "analytics.metrics.definitions": (
        "dict(zip(QUANTILES, percentiles_of(values, list(QUANTILES.values())), strict=True))",
        '{} | {{"fastest": float(min(values, default=math.nan))}}',
    ),
    "analytics.analyses.percentiles.distribution": (
        'values["mean"] = sum(sums)',
        'values["fastest"] = min(seed.metrics.fastest for seed in seeds); {}',
    ),
}
"""For each module, some of its source, and the pattern for what replaces it."""


def get_code(loader, name, original=SourceFileLoader.get_code):
    if (edit := EDITS.get(name.removeprefix("foundation_lab."))) is None:
        return original(loader, name)
    old, new = edit
    return compile(loader.get_source(name).replace(old, new.format(old)), name, "exec")


def outputs(folder):
    import foundation_lab as fl
    from foundation_lab import lab
    from foundation_lab.summary.tables.streams import streams_table

    def model(seed=1, seconds=0.25):
        sim = fl.Simulation(seed)
        db = fl.Backend(sim, "db", service_time=seconds, concurrency=9)
        fl.Workload(sim, "web", fl.poisson(2), db.request)
        fl.inject(sim, db, fl.SlowDown(factor=4), when=fl.Window(start=20, duration=20))
        return sim

    run = lab.run(model, until=60)
    sweep = lab.sweep(model, seeds=2, until=60, workers=0, progress=False)
    return {
        "values": [
            lab.percentiles(run).frame["fastest"].item(),
            lab.percentiles(sweep).frame["fastest"].item(),
            lab.overview(run).frame["fastest"].item(),
            run.periods["fastest"][0],
        ],
        "terminal": [column.name for column in streams_table(run).columns],
        "impact": str(lab.impact(run)),
        "compare": str(lab.compare(run, lab.replay(run, overrides={"seconds": 0.5}))),
        "page": lab.report(run, f"{folder}/run.html").read_text(encoding="utf-8"),
    }


if __name__ == "__main__":
    SourceFileLoader.get_code = get_code
    with TemporaryDirectory() as temporary:
        json.dump(outputs(temporary), sys.stdout)
