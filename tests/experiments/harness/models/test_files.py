"""A function is found by its file and its name, also beside other files of the same name."""

import pickle
import queue
import sys
from pathlib import PureWindowsPath
from types import ModuleType

import pytest

from foundation_lab import lab
from foundation_lab.errors import InvalidFile
from foundation_lab.experiments.harness.executors.model_transfer import pickled
from foundation_lab.experiments.harness.models.files import function_at, reference_in
from tests.handed_over import MODEL, forgetting_models, write_model


@pytest.fixture(autouse=True)
def _forgotten():
    with forgetting_models():
        yield


def service_time(model):
    return round(lab.run(model, until=2).requests["duration"].min(), 6)


@pytest.mark.parametrize(
    ("given", "expected"),
    [
        (r"C:\my work\model.py:shop", (r"C:\my work\model.py", "shop")),
        (PureWindowsPath("C:/code/model.py:shop"), (r"C:\code\model.py", "shop")),
        (r"\\server\share\model.py::Shop.build", (r"\\server\share\model.py", "Shop.build")),
        (r"C:\code\model.py", None),
        ("C:shop.yaml", None),
        ("old.py:2/shop.yaml", None),
    ],
)
def test_drive_letter_is_not_taken_for_a_function(given, expected):
    assert reference_in(given) == expected


@pytest.mark.parametrize("name", ["shop_file.py", "queue.py", "my shop-1.2.py"])
def test_edits_of_a_file_and_its_neighbour_count(tmp_path, name):
    assert service_time(write_model(tmp_path, name=name)) == 0.1
    assert service_time(write_model(tmp_path, seconds=0.2, name=name)) == 0.2
    assert sys.modules["queue"] is queue


def test_files_of_the_same_name_stay_apart_also_in_workers(tmp_path):
    old, new = write_model(tmp_path / "old"), write_model(tmp_path / "new", seconds=0.2)
    assert [service_time(each) for each in (old, new, old)] == [0.1, 0.2, 0.1]
    results = lab.sweep(new, seeds=[1], until=2, workers=1)
    assert results.frame["digest"].item() == lab.run(new, until=2).digest
    assert sys.modules["till_times"].SECONDS == 0.1


def test_copy_of_a_neighbour_shares_its_variables_with_its_functions(tmp_path):
    service_time(write_model(tmp_path / "old"))
    text = "import till_times as times\ndef shop(): times.SECONDS = 5; return times.read()"
    model = write_model(tmp_path / "new", text, seconds="1\ndef read(): return SECONDS")
    assert pickle.loads(pickled(function_at(reference_in(model))))() == 5


def test_stored_runs_are_reused_until_a_neighbour_is_edited(tmp_path):
    def resumed(seconds):
        model = write_model(tmp_path / "code", seconds=seconds)
        return lab.sweep(model, seeds=1, until=2, workers=0, out=tmp_path / "out").resumed

    assert [resumed(each) for each in (0.1, 0.1, 0.2, 0.2, 0.3)] == [0, 1, 0, 1, 0]


def test_file_in_a_package_may_import_relatively(tmp_path):
    package = tmp_path / "shop_package"
    model = write_model(package, MODEL.replace("import till_times", "from . import till_times"))
    (package / "__init__.py").touch()
    assert service_time(model) == 0.1


def test_import_within_a_function_works_or_warns(tmp_path):
    late = MODEL.replace("import till_times", "").replace('print("building")', "import till_times")
    assert service_time(write_model(tmp_path / "old", late)) == 0.1
    with pytest.warns(UserWarning, match="imports till_times inside a function"):
        service_time(write_model(tmp_path / "new", late, seconds=0.2))


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("\ndef shop(:", r"SyntaxError: .*shop_file.py, line 2"),
        ("\nimport lost_neighbour", r"No module named 'lost_neighbour' \(shop_file.py, line 2\)"),
        ("raise SystemExit", "main code under"),
        ("shop = 3", "shop is of type int"),
        ("def clinic(): pass", "clinic"),
    ],
)
def test_unusable_file_is_refused_with_its_line(tmp_path, text, reason):
    with pytest.raises(InvalidFile, match=reason):
        lab.run(write_model(tmp_path, text), until=1)


def test_file_does_not_inherit_postponed_annotations(tmp_path):
    model = write_model(tmp_path, "def shop(tills: int): pass")
    assert function_at(reference_in(model)).__annotations__ == {"tills": int}


def test_late_import_of_a_name_from_a_namesake_warns(tmp_path):
    function_at(reference_in(write_model(tmp_path / "old")))
    model = write_model(tmp_path / "new", "def shop(): from till_times import SECONDS")
    with pytest.warns(UserWarning, match="imports till_times inside a function"):
        function_at(reference_in(model))


def test_module_of_a_package_is_imported_as_usual(tmp_path):
    model = write_model(tmp_path / "shop_package", "def shop(): pass")
    (tmp_path / "shop_package" / "__init__.py").touch()
    assert function_at(reference_in(model)) is sys.modules["shop_package"].shop_file.shop


def test_file_knows_its_path_and_is_imported_once(tmp_path):
    model = reference_in(write_model(tmp_path, "def shop(): return __file__"))
    assert function_at(model)() == str((tmp_path / "shop_file.py").resolve())
    assert function_at(model) is function_at(model)


def test_package_beside_a_file_is_the_one_that_a_late_import_gets(tmp_path):
    text = "import shop_parts as early\ndef shop(): import shop_parts; return shop_parts is early"
    (tmp_path / "shop_parts").mkdir()
    (tmp_path / "shop_parts" / "__init__.py").touch()
    assert function_at(reference_in(write_model(tmp_path, text)))()


def test_loaded_module_with_the_name_of_a_neighbour_is_not_replaced(tmp_path):
    loaded = sys.modules["till_times"] = ModuleType("till_times")
    loaded.__file__ = str(tmp_path / "elsewhere" / "till_times.py")
    model = write_model(tmp_path, "import till_times\ndef shop(): return till_times.SECONDS")
    assert function_at(reference_in(model))() == 0.1
    assert sys.modules.pop("till_times") is loaded
