"""The guide's double charge, between two unmodified FastAPI services."""

import sys

import pytest

from tests import downloads
from tests.testing.inner import run_pytest

pytest_plugins = ["pytester"]

EXAMPLE = """
import asyncio
import contextlib

import httpx
import uvicorn
from fastapi import FastAPI, Header

from foundation_lab.testing import Host


def serve(app):
    return uvicorn.Server(uvicorn.Config(app, host="0.0.0.0", port=80)).serve()


def payments(database):
    app, seen = FastAPI(), set()

    @app.post("/charge")
    async def charge(key: str = Header()):
        if key not in seen:
            seen.add(key)
            database.append(key)

    return serve(app)


def orders():
    app, client = FastAPI(), httpx.AsyncClient(verify=False, trust_env=False)

    @app.post("/order")
    async def order():
        for _ in range(5):
            with contextlib.suppress(httpx.TransportError):
                await client.post("http://payments.test/charge", headers={"key": "order-1"})
                return
            await asyncio.sleep(0.2)

    return serve(app)


def test_one_charge(virtual_time):
    database = []
    Host("payments.test", lambda: payments(database), crashes=True)
    Host("orders.test", orders)
    httpx.post("http://orders.test/order", verify=False, trust_env=False)
    assert database == ["order-1"]
"""
STORY = """\
>   0.000  payments.test  crashes as RequestResponseCycle.run_asgi ends
<   0.100  payments.test  starts again
"""
REMEDY = "if key not in database:"


@pytest.mark.download
@pytest.mark.skipif(sys.platform != "linux", reason="sockets in memory")
def test_search_finds_the_double_charge_but_not_after_the_remedy(pytester, tmp_path):
    def search(source):
        pytester.makepyfile(test_charge=source)
        return run_pytest(pytester, "--lab-search=50", "-W", "ignore", inside=False)

    pytest.importorskip("uvicorn")
    packages = ("fastapi==0.168.5", "annotated-doc")  # the rest is installed with the other tests
    downloads.pip("install", *packages, "--no-deps", "--no-compile", "--target", tmp_path)
    pytester.syspathinsert(tmp_path)
    found = search(EXAMPLE)
    found.stdout.fnmatch_lines(["*assert ?'order-1', 'order-1'? == ?'order-1'?"])
    found.stdout.re_match_lines([" +".join(line.split()) for line in STORY.splitlines()])
    search(EXAMPLE.replace("if key not in seen:", REMEDY)).assert_outcomes(passed=1)
