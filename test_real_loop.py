
import asyncio, contextlib, pytest
from starlette.applications import Starlette
from starlette.testclient import TestClient
from foundation_lab import telemetry

async def charge_again():
    await asyncio.sleep(10)
    telemetry.emit("shop.card.charged")

@contextlib.asynccontextmanager
async def lifespan(app):
    task = asyncio.create_task(charge_again())
    yield
    task.cancel()

@pytest.mark.asyncio
async def test_in_a_coroutine(refute_event):
    with refute_event("shop.card.charged", within=60):
        task = asyncio.create_task(charge_again())
    task.cancel()

def test_with_a_test_client(refute_event):
    with TestClient(Starlette(lifespan=lifespan)) as client:
        with refute_event("shop.card.charged", within=60):
            client.get("/")
