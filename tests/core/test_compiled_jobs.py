"""The short ways of a custom service's jobs log what the long ones do, and do not leak."""

import gc
import os
import subprocess
import sys
import weakref
import zlib
from pathlib import Path

import msgspec
import pytest

import foundation_lab as fl
from foundation_lab import _core
from tests.services.custom import test_declared_jobs as loops

pytestmark = pytest.mark.skipif(not _core.IS_COMPILED, reason=_core.DESCRIPTION)

LOOPS = (
    loops.one_by_one,
    loops.batches,
    loops.round_robin,
    loops.newest_first,
    loops.polling_workers,
    loops.workers_at_a_store,
    loops.dispatcher(2),
    loops.away(before=0.1, after=0.2),
    loops.away(after=0.2, is_declared=True),
)


def finished(loop):
    crash = fl.Crash(start=300, down_for=9)
    sim = loops.built(loop, fl.poisson(0.8), fault=crash, patience=8)
    sim.run(until=900)
    return sim


def checksums():
    facts = (finished(loop).recording.facts.resources for loop in LOOPS)
    return [str(zlib.crc32(msgspec.msgpack.encode(each))) for each in facts]


def test_services_have_the_same_facts_without_the_compiled_core():
    pure = subprocess.check_output(
        [sys.executable, "-c", f"from {__name__} import checksums; print(*checksums())"],
        cwd=Path(__file__).parents[2],
        env={**os.environ, "FOUNDATION_LAB_PURE": "1"},
        text=True,
    )
    assert pure.split() == checksums()


def test_run_leaves_no_objects_or_references():
    def counts_after_a_run():
        gone = weakref.ref(finished(loops.one_by_one))
        while gc.collect():
            pass
        assert gone() is None
        return [sys.getallocatedblocks(), *map(sys.getrefcount, (None, False))]

    gc.freeze()  # the collections need not traverse the objects of all other tests
    _, before, after = (counts_after_a_run() for _ in range(3))
    assert after == pytest.approx(before, abs=150)
