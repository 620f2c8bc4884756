"""A forecast for real servers, against what they do at twice the load."""

import json
import os
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest

from foundation_lab import lab

PROGRAM = Path(__file__).with_name("real_servers.py")


@pytest.mark.server
def test_model_of_real_servers_has_their_workers_and_their_latency_at_twice_the_load(tmp_path):
    pytest.importorskip("opentelemetry.sdk")
    environment = {key: value for key, value in os.environ.items() if not key.startswith("OTEL_")}
    # Both loads run at the same time, so that a busy machine slows them alike.
    commands = [[sys.executable, PROGRAM, load, tmp_path / f"{load}.jsonl"] for load in "12"]
    runs = [subprocess.Popen(each, stdout=subprocess.PIPE, env=environment) for each in commands]
    usual, real = (np.quantile(json.loads(run.communicate()[0]), 0.95) for run in runs)

    model = lab.learn(tmp_path / "1.jsonl")
    assert dict(model.services["service", "workers"].iter_rows()) == {"stock": 2, "shop": None}

    twice = "faults=[{kind: load_step, workload: shop_GET_item, factor: 2, start: 0}]"
    requests = lab.run(model, overrides=[twice]).frame("request.finished")
    forecast = requests.sort("time").head(100)["duration"].quantile(0.95)
    assert real > 1.5 * usual  # otherwise, "nothing changes" would pass
    assert 1 / 1.5 < forecast / real < 1.5
