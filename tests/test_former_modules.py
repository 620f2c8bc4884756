"""Modules that have moved can be imported by their former names."""

import pickle
import sys
from importlib import import_module

import pytest

from foundation_lab import experiments, recording, reporting, simulation
from foundation_lab._interface.former_modules import MOVED


@pytest.mark.parametrize(("former", "present"), MOVED.items())
def test_former_name_gives_the_present_module(former, present):
    module = import_module(f"foundation_lab.{former}")
    assert module is import_module(f"foundation_lab.{present}")
    assert module.__name__ == module.__spec__.name == f"foundation_lab.{present}"


def test_class_is_imported_from_its_former_module():
    from foundation_lab.simulation.slots import Slots

    assert Slots is simulation.Slots


@pytest.mark.parametrize(
    ("package", "name"), [(recording, "digest"), (experiments, "pool"), (reporting, "summary")]
)
def test_former_module_is_an_attribute_of_its_package(package, name):
    assert package.__getattr__(name).__name__.endswith(f".{name}")


@pytest.mark.parametrize("name", ["summary", "objectives", "services", "services.hosts"])
def test_module_of_a_moved_package_is_not_run_twice(name):
    module = import_module(f"foundation_lab.reporting.summary.{name}")
    assert module is import_module(f"foundation_lab.summary.{name}")


def test_pickle_finds_a_class_in_a_moved_package():
    stored = b"cfoundation_lab.reporting.summary.summary\nSummary\n."
    assert pickle.loads(stored) is reporting.Summary


def test_other_names_are_still_errors():
    with pytest.raises(ModuleNotFoundError):
        import_module("foundation_lab.simulation.nothing")
    with pytest.raises(AttributeError, match="has no attribute 'nothing'"):
        _ = recording.nothing


def test_folder_that_an_upgrade_left_behind_does_not_hide_a_moved_package(tmp_path, monkeypatch):
    (tmp_path / "figures" / "__pycache__").mkdir(parents=True)
    monkeypatch.setattr(reporting, "__path__", [*reporting.__path__, str(tmp_path)])
    monkeypatch.delitem(sys.modules, "foundation_lab.reporting.figures", raising=False)
    assert import_module("foundation_lab.reporting.figures").__file__
