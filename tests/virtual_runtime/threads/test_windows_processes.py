"""Processes whose pipes Windows serves in threads; other systems must give the same results."""

import multiprocessing
import subprocess
import sys
from concurrent.futures import ProcessPoolExecutor

from foundation_lab import Simulation
from foundation_lab.testing import virtual_time

COPIES = "import os\nwhile data := os.read(0, 9999): os.write(1, data), os.write(2, data)"


def test_input_and_both_outputs_may_exceed_a_pipe():
    data = b"x" * 100_000
    with virtual_time(Simulation()):
        done = subprocess.run(
            [sys.executable, "-Sc", COPIES], input=data, capture_output=True, check=True
        )
    assert done.stdout == done.stderr == data


def test_pools_of_processes_answer():
    context = multiprocessing.get_context("spawn")
    with virtual_time(Simulation()):
        with ProcessPoolExecutor(1, context) as executor:
            assert executor.submit(abs, -1).result() == 1
        with context.Pool(1) as pool:
            assert pool.map(abs, [-2]) == [2]
