"""A fingerprint changes exactly if something that the model uses changes."""

import decimal
import os
import subprocess
import sys
from functools import partial

import pytest

from foundation_lab._user_code.own_code import is_own_module
from foundation_lab.experiments.harness.run_cache import installation
from foundation_lab.experiments.harness.run_cache.fingerprint import (
    VariablePath,
    fingerprint,
    package_of,
)
from tests.cli.running import ROOT

CELL = """
import dataclasses, enum, functools, logging, numpy, pandas, polars
RATE, NAMES, TABLE, LOG = 101, {"a", "102"}, numpy.array([103]), logging.getLogger("cell")
FRAMES = polars.DataFrame({"x": [104]}), pandas.DataFrame({"x": [105]})
class Mode(enum.Enum):
    FAST = 106
@dataclasses.dataclass
class Shop:
    size: int
    @property
    def half(self): return 107
SHOP = Shop(108)
@functools.cache
def helper(n): return helper(n - 1) if n else 109
def make(outer):
    def model(seed, default=110):
        return [(RATE, NAMES, TABLE, FRAMES, SHOP, LOG, Mode) for _ in helper(outer)], numpy, late
    return model
    late = 0
model = make(111)
"""


def of_cell(text):
    names = {"__name__": __name__}
    exec(compile(text, f"cell-{len(text)}", "exec"), names)
    return fingerprint(names["model"]).digest


def test_fingerprint_changes_with_everything_that_a_function_reads():
    assert of_cell(CELL) == of_cell("# moved\nother = 1\n" + CELL)
    assert len({of_cell(CELL.replace(str(number), "9")) for number in range(100, 112)}) == 12


def test_fingerprint_changes_with_the_precision_of_decimals():
    before = of_cell(CELL)
    with decimal.localcontext(prec=5):
        assert of_cell(CELL) != before


# Each defines `X`, which the model reads; `N` stands for the number that is edited.
EDITS = {
    "pydantic default": "import pydantic\nclass X(pydantic.BaseModel):\n    rate: float = N",
    "pydantic limit": "from pydantic import *\nclass X(BaseModel):\n    rate: int = Field(1, le=N)",
    "pydantic validator": "from pydantic import *\nclass X(BaseModel):\n    a1: int\n    a2: int\n"
    "    @field_validator('aN')\n    def check(cls, value): pass",
    "struct default": "import msgspec\nclass X(msgspec.Struct):\n    rate: float = N",
    "struct factory": "from msgspec import *\nclass X(Struct):\n"
    "    rate: int = field(default_factory=lambda: N)",
    "dataclass factory": "from dataclasses import *\n@dataclass\nclass X:\n"
    "    rate: int = field(default_factory=lambda: N)",
    "named tuple method": "import typing\nclass P(typing.NamedTuple):\n    a: int\n"
    "    def load(self): return N\nX = P(1)",
    "named tuple default": "import collections\nX = collections.namedtuple('X', 'a', defaults=[N])",
    "list subclass": "class L(list): pass\nX = L(); X.rate = N",
    "set subclass": "class S(set): pass\nX = S('abc'); X.rate = N",
    "default factory": "import collections\nX = collections.defaultdict(lambda: N)",
    "order of a dict": "X = dict.fromkeys(sorted([N, 3 - N], key=lambda n: n == N))",
    "function attribute": "def X(): pass\nX.rate = N",
    "keyword default": "def X(*, rate=N): pass",
    "decorator object": "import functools\nclass D:\n    def __init__(self, f):\n"
    "        functools.update_wrapper(self, f); self.rate = N\n@D\ndef X(): pass",
    "library decorator": "import contextlib\n@contextlib.contextmanager\ndef X(): yield N",
    "single dispatch": "import functools\n@functools.singledispatch\ndef X(a): pass\n"
    "X.register(int, lambda a: N)",
    "base class": "class B:\n    rate = N\nclass X(B): pass",
    "metaclass": "class M(type):\n    rate = N\nclass X(metaclass=M): pass",
    "abstract class": "import abc\nclass X(abc.ABC):\n    def rate(self): return N",
    "special member": "class X:\n    __rate__ = N",
    "static method": "class X:\n    @staticmethod\n    def rate(): return N",
    "setter": "class X:\n    rate = property(None, lambda self, value: N)",
    "cached property": "import functools\nclass X:\n    @functools.cached_property\n"
    "    def rate(self): return N",
    "slots": "class S:\n    __slots__ = ['rate']\nX = S(); X.rate = N",
    "state that is not pickled": "class S:\n    def __getstate__(self): pass\nX = S(); X.rate = N",
    "bound method": "import types\nX = types.MethodType(lambda self: N, 'a')",
    "dates of pandas": "import pandas as p\nX = p.DataFrame({'t': p.to_datetime([N]), 's': 'a'})",
    "generator of numpy": "import numpy\nX = numpy.random.default_rng(N), numpy.random.normal",
    "class made by a library": "import types\nX = types.new_class('X'); X.rate = N",
    "partial": "import functools\nX = functools.partial(max, N)",
    "pattern": "import re\nX = re.compile('N')",
    "mapping proxy": "import types\nX = types.MappingProxyType({'rate': N})",
    "view of a dict": "X = {'rate': N}.values()",
    "context variable": "import contextvars\nX = contextvars.ContextVar('x'); X.set(N)",
    "format of bytes": "import struct\nX = struct.Struct('Ni')",
    "content of a cache": "from functools import *\nT = [N]\nX = cache(lambda: T.pop())\nX()",
    "generator of numbers": "import random\nX = random.Random(N)",
    "distribution": "import foundation_lab\nX = foundation_lab.exponential(N)",
    "type of a number": "X = [(1, 1.0)[N - 1]]",
    "docstring of a class": "class X:\n    'Answer in N words.'",
    "assigned docstring": "def X(): pass\nX.__doc__ = 'Answer in N words.'",
    "annotation of a function": "import typing\ndef X(size: typing.Literal[N]): pass",
    "annotation of a class": "import typing\nclass X:\n    size: typing.Literal[N]",
    "class in an annotation": "class Order:\n    size = N\ndef X(orders: 'list[Order]'): pass",
    "huge number": "X = N * 10 ** 5000",
}


@pytest.mark.parametrize("text", EDITS.values(), ids=EDITS)
def test_edit_changes_the_digest_and_a_new_import_does_not(module, text):
    def of(number, before=""):
        code = text.replace("N", str(number)).replace(f"{number}amed", "Named")
        code = code.replace(f"{number}one", "None")
        return fingerprint(module(f"{before}{code}\ndef model(seed): return X").model)

    first = of(1)
    assert first.unchecked == []
    assert first.digest == of(1, before="\n\nunused = 5\n").digest != of(2).digest


def test_digest_is_the_same_in_every_process(tmp_path):
    program = """
import sys
from foundation_lab.experiments.harness.run_cache.fingerprint import fingerprint
cell = sys.argv[1]
exec(cell + "from random import random\\nclass S(set): pass\\nX = S('abcdef'), random, model")
print(fingerprint(lambda: X).digest)
"""
    runs = (
        subprocess.check_output(
            [sys.executable, "-c", program, CELL],
            cwd=ROOT,
            env=os.environ | {"PYTHONHASHSEED": str(n)},
        )
        for n in (1, 2)
    )
    assert next(runs) == next(runs)


@pytest.mark.parametrize(
    "body",
    [
        "return prices.RATE",
        "import prices as p; return p.RATE",
        "from prices import RATE; return RATE",
    ],
)
def test_modules_of_the_user_count_wherever_they_are_imported(module, body):
    prices = module("RATE = 1", "prices")
    model = module(f"import prices\ndef model(seed):\n    {body}").model
    before = fingerprint(model)
    prices.RATE = 2
    assert fingerprint(model).digest != before.digest
    assert VariablePath("prices", "RATE") in before.variables
    assert before.imports == ({"prices"} if "import" in body else set())


def test_relative_import_inside_a_function_is_followed():
    names = {
        "__name__": "tests.experiments.harness.cell",
        "__package__": "tests.experiments.harness",
    }
    exec("def model():\n    from . import models", names)
    assert (
        VariablePath("tests.experiments.harness.models", "SHOP")
        in fingerprint(names["model"]).variables
    )


def test_digest_does_not_depend_on_whether_a_module_was_imported_before(module):
    module("RATE = 1", "prices")
    model = module("def model(seed):\n    import prices, not_installed, json").model
    before = fingerprint(model)
    del sys.modules["prices"]
    assert (fingerprint(model), before.unchecked) == (before, [])


@pytest.mark.parametrize(
    ("code", "reason"),
    [
        ("X = (n for n in [1])\ndef model(): X", "shop_model.X contains a generator"),
        ("import polars\nX = polars.LazyFrame()\ndef model(): X", "contains a LazyFrame"),
        ("class P:\n    __class__ = property(abs)\nX = P()\ndef model(): X", "cannot be inspected"),
        ("def model(): globals()['X']", "shop_model.model calls globals"),
        (
            "import importlib\ndef model(): importlib.import_module('x')",
            "imports modules dynamically",
        ),
        ("import sys\ndef model(): sys.modules['x']", "imports modules dynamically"),
        ("import polars as pl\ndef model(): pl.read_csv('x')", "read_csv from polars"),
        ("from polars import scan_csv as s\ndef model(): s('x')", "scan_csv from polars"),
        ("def model():\n    import pyarrow.parquet as pq; pq.read_table('x')", "from pyarrow"),
    ],
)
def test_what_cannot_be_checked_is_named(module, code, reason):
    found, *_ = fingerprint(module(code).model).unchecked
    assert reason in found


def test_ordinary_helpers_can_be_checked(module):
    code = """
import logging, sys, threading, polars as pl
from pathlib import Path
LOCK, LOG, OUT = threading.Lock(), logging.getLogger(), sys.stdout
def eval(): pass
def model(shop): return LOCK, LOG, OUT, eval(), shop.modules, pl.col("a"), Path("x").read_text()
"""
    assert fingerprint(module(code).model).unchecked == []


def test_only_environment_variables_that_the_code_reads_are_listed(module, monkeypatch):
    for name in ("SHOP_RATE", "SHOP_SIZE", "SHOP_TOKEN"):
        monkeypatch.setenv(name, name.lower())
    code = """
import os
NAME = "SHOP_SIZE"
def label(): return "SHOP_TOKEN"
def model(): return os.environ["SHOP_RATE"], os.getenv(NAME), label()
"""
    found = fingerprint(module(code).model).environment
    assert found == {"SHOP_RATE": "shop_rate", "SHOP_SIZE": "shop_size"}


def test_arguments_of_the_program_count_if_the_model_reads_them(module, monkeypatch):
    shop = module("import sys\ndef reading(): sys.argv\ndef other(): sys.maxsize")
    before = fingerprint(shop.reading), fingerprint(shop.other)
    monkeypatch.setattr(sys, "argv", ["study.py", "80"])
    assert fingerprint(shop.reading).digest != before[0].digest
    assert fingerprint(shop.other).digest == before[1].digest


def test_installed_package_is_followed_only_if_it_defines_the_model(monkeypatch):
    import cloudpickle

    def variables(package):
        return fingerprint(cloudpickle.dumps, package).variables

    assert package_of(partial(cloudpickle.dumps)) == "cloudpickle"
    assert package_of(partial(max)) is package_of(fingerprint) is None
    assert not variables(None)
    assert VariablePath("cloudpickle.cloudpickle", "dumps") in variables("cloudpickle")


def test_own_modules_are_recognised_by_their_place(module):
    module("", "this")  # the name of a module of Python
    assert all(map(is_own_module, ["this", "__main__", "tests.experiments"]))
    assert not any(map(is_own_module, ["json", "sys", "numpy.linalg", "foundation_lab"]))


def test_digests_of_the_installation_follow_its_files(tmp_path, monkeypatch):
    record = tmp_path / "site-packages" / "shop-1.dist-info" / "RECORD"
    record.parent.mkdir(parents=True)
    monkeypatch.setattr(sys, "path", [str(record.parents[1])])
    monkeypatch.setattr(installation, "PRODUCT_FOLDER", tmp_path)

    def digests(text):
        for file in (record, record.with_name("engine.py")):
            file.write_text(text)
        return installation.product_digest.__wrapped__(), installation.packages_digest()

    assert digests("1") == digests("1")
    assert len({*digests("1"), *digests("2")}) == 4
