"""What a program could reach from a result in a release is still there; see `members.py`."""

import gzip
import json
import pickle
from functools import reduce

import pandas as pd
import pytest

from foundation_lab import lab
from tests.released import members
from tests.released.releases import parts


@pytest.fixture(scope="module")
def results():
    return members.results()


def lost(results, path, released):
    """Return what is missing at a path."""
    name, *steps = path.split(".")
    try:
        value = reduce(members.member, steps, results[name])
    except StopIteration:  # an empty collection may be a corrected value
        return []
    except AttributeError as error:
        return [] if error.obj is None else ["the member"]  # and so may None
    return [] if value is None else sorted(set(released) - set(members.traits(value)))


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("file", parts("members.json.gz"), ids=lambda file: file.parent.name)
def test_results_have_their_released_members(results, file):
    released = json.loads(gzip.decompress(file.read_bytes()))
    missing = {path: lost(results, path, traits) for path, traits in released.items()}
    assert {path: traits for path, traits in missing.items() if traits} == {}


def test_guard_notices_a_lost_attribute_column_and_place(results):
    assert lost(results, "impact.effects.0.gone", []) == ["the member"]
    assert lost(results, "impact.frame", ["column kind", "column gone"]) == ["column gone"]
    assert lost(results, "impact.effects.0", ["places fault main"]) == ["places fault main"]


def test_effects_are_rows_for_pandas_and_keys_of_a_dict(results):
    effects = results["impact"].effects
    assert pd.DataFrame(effects)["is_deterministic"].to_list() == [True]
    assert {effects[0]: "outage"}[effects[0]] == "outage"
    assert pickle.loads(pickle.dumps(effects[0])).recovered == effects[0].recovered


def test_outcome_has_the_backlog_of_its_work_and_a_layout_has_its_places(results):
    (outcome,) = results["sweep of sessions"].runs[0].finished
    assert outcome.backlog == (outcome.figures["started"], outcome.figures["in_flight"], 0)
    assert results["sweep of a scenario"].runs[1].model.layout.places == {"db": 4}


def test_recording_that_version_0_4_0_pickled_opens():
    (file,) = parts("recording.pickle.gz")
    recording = pickle.loads(gzip.decompress(file.read_bytes()))
    assert recording.requests.equals(lab.run(members.shop, until=1).requests)
