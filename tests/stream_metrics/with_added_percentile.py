"""Adds p99.9 to the table of metrics as it is imported, and prints the resulting outputs as JSON.

This needs a new interpreter, so it also notes which reports load the root cause analysis.
"""

import json
import sys
from importlib.machinery import SourceFileLoader
from pathlib import Path
from tempfile import TemporaryDirectory

LINE = "percentile(0.999, min_samples=400),"
LAST_LINE = "percentile(0.99, min_samples=40),"

WITH_OUTAGE = {
    "name": "outage",
    "description": "The database is down for 4 s.",
    "seed": 1,
    "horizon": 20,
    "services": {"db": {"kind": "backend", "service_time": 0.01}},
    "workloads": {"web": {"arrivals": {"kind": "poisson", "rate": 5}, "call": ["db"]}},
    "faults": [{"kind": "outage", "service": "db", "start": 8, "duration": 4}],
}


def get_code(loader, name, original=SourceFileLoader.get_code):
    if name != "foundation_lab.stream_metrics.metrics":
        return original(loader, name)
    return compile(loader.get_source(name).replace(LAST_LINE, LAST_LINE + LINE), name, "exec")


def outputs(folder):
    import numpy as np
    import polars as pl

    from foundation_lab import formats, lab
    from foundation_lab.analytics.summaries.catalogue import table_named
    from foundation_lab.units.formatting import duration_text

    loads = {}

    def report(name, run):
        page = lab.report(run, f"{folder}/{name}.html").read_text(encoding="utf-8")
        loads[name] = "foundation_lab.investigation" in sys.modules
        return page

    run = lab.run("first_run", until=10)
    lab.plot(run)
    cell, page = run._repr_html_(), report("healthy", run)
    scenario = Path(folder, "outage.yaml")
    scenario.write_text(json.dumps(WITH_OUTAGE), encoding="utf-8")
    report("faulty", lab.run(scenario))
    report("import", formats.read_calls(pl.DataFrame({"time": [1, 2], "duration": 1}), unit="s"))

    # One request in 200 is slow, which is too few to move p99, and these get steadily slower.
    time = np.arange(48_000) / 10
    slow = np.where(np.arange(len(time)) % 200 == 0, 1 + time / 100, 0.1)
    log = pl.DataFrame({"time": time + slow, "duration": slow, "outcome": "ok", "rows": time})
    # In an incident, every request takes five times as long, and the slow ones far longer.
    incident = np.where((time > 2_000) & (time < 2_200), 5 * slow.clip(max=2), 0.1)
    return {
        "percentiles": lab.percentiles(run).frame.columns,
        "trends": lab.trends(log).headline,
        "correlations": str(lab.correlations(log)),
        "anomalies": lab.anomalies(
            log.with_columns(time=time + incident, duration=incident)
        ).headline,
        "cell": cell,
        "terminal": [column.name for column in table_named(run, "streams").columns],
        "page": page,
        "true value": duration_text(
            np.quantile(run.requests.filter(outcome="ok")["duration"], 0.999)
        ),
        "loads investigation": loads,
    }


if __name__ == "__main__":
    SourceFileLoader.get_code = get_code
    with TemporaryDirectory() as temporary:
        json.dump(outputs(temporary), sys.stdout)
