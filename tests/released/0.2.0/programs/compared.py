"""A gate, and the comparison and investigation of traces."""

from foundation_lab import analytics, formats, lab

options = {"seeds": 2, "until": 2, "workers": 0}
assert lab.gate("first_run", at_most={"p50": 1}, **options)
assert not lab.gate("first_run", at_most={"p50": 0.0001}, **options)

before = lab.run("first_run", until=5)
after = lab.run("first_run", until=5, overrides=["services.db.error_rate=0.5"])
assert analytics.what_changed(before, after).regressions
assert not analytics.what_changed(before, before).regressions

traces = lab.read(formats.write_otlp(before, "traces.jsonl"))
assert 0 < traces.between(1, 2).calls.height < traces.calls.height
assert isinstance(lab.investigate(traces), lab.Investigation)
