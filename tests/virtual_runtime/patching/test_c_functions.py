"""Redirection of functions written in C."""

import sys
import sysconfig
from types import SimpleNamespace

import pytest

from foundation_lab.virtual_runtime.patching import c_functions

pytestmark = pytest.mark.skipif(
    sys.version_info >= (3, 16) or sysconfig.get_config_var("Py_GIL_DISABLED") == 1,
    reason="functions are not redirected on this interpreter",
)


def test_function_calls_the_receiver_between_start_and_stop_but_its_copy_never_does():
    redirection, real = (
        c_functions.Redirection(sys.getswitchinterval, lambda: "redirected"),
        sys.getswitchinterval(),
    )
    redirection.start()
    try:
        during = sys.getswitchinterval(), redirection.real()
    finally:
        redirection.stop()
    assert (during, sys.getswitchinterval()) == (("redirected", real), real)


@pytest.mark.parametrize(
    ("differences", "is_supported"),
    [
        ({}, True),
        ({"version_info": (3, 16, 0)}, False),
        ({"implementation": SimpleNamespace(name="pypy")}, False),
        ({"_jit": SimpleNamespace(is_enabled=lambda: True)}, False),
        ({"_jit": SimpleNamespace(is_enabled=lambda: False)}, True),
    ],
)
def test_only_tested_interpreters_are_supported(monkeypatch, differences, is_supported):
    newest = {"version_info": (3, 15, 2), "implementation": SimpleNamespace(name="cpython")}
    monkeypatch.setattr(c_functions, "sys", SimpleNamespace(**newest | differences))
    assert c_functions.is_supported() is is_supported


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("sysconfig", SimpleNamespace(get_config_var={"Py_GIL_DISABLED": 1}.get)),
        ("find_spec", lambda _: None),
    ],
    ids=["without the interpreter lock", "without ctypes"],
)
def test_nothing_is_redirected_in_other_builds(monkeypatch, name, value):
    monkeypatch.setattr(c_functions, name, value)
    with pytest.raises(TypeError, match="cannot be redirected"):
        c_functions.Redirection(sys.getswitchinterval, print)
