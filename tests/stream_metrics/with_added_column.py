"""Adds a row to the table of metrics as it is imported, and prints some outputs as JSON."""

import json
import sys
from importlib.machinery import SourceFileLoader
from tempfile import TemporaryDirectory

ROW = 'Metric("fastest", SECONDS, "fastest", lambda t: t.latencies.quantile(0)),'
LAST_ROW = "percentile(0.99, min_samples=40),"


def get_code(loader, name, original=SourceFileLoader.get_code):
    if name != "foundation_lab.stream_metrics.metrics":
        return original(loader, name)
    return compile(loader.get_source(name).replace(LAST_ROW, LAST_ROW + ROW), name, "exec")


def outputs(folder):
    import foundation_lab as fl
    from foundation_lab import lab
    from foundation_lab.analytics.summaries.catalogue import table_named
    from foundation_lab.reporting import summarise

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
            sweep.frame["fastest"][0],
            sweep.summary("web.fastest")["estimate"].item(),
            lab.overview(run).frame["fastest"].item(),
            run.periods["fastest"][0],
            summarise(run.with_objectives(at_most={"web.fastest": "1s"})).objectives[0].observed,
        ],
        "terminal": [column.name for column in table_named(run, "streams").columns],
        "impact": str(lab.impact(run)),
        "compare": str(lab.compare(run, lab.replay(run, overrides={"seconds": 0.5}))),
        "page": lab.report(run, f"{folder}/run.html").read_text(encoding="utf-8"),
    }


if __name__ == "__main__":
    SourceFileLoader.get_code = get_code
    with TemporaryDirectory() as temporary:
        json.dump(outputs(temporary), sys.stdout)
