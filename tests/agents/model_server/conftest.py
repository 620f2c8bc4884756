from importlib import import_module

import pytest


@pytest.fixture(scope="session")
def anthropic():
    """The SDK takes seconds to import, which each worker would spend if a test module did it."""
    return import_module("anthropic")
