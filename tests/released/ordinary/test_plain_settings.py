"""Ordinary settings keep their values in tables, folders and saved runs, and give no warning.

Their names are close to those of secrets, because they are the usual words of this field.
"""

import pytest

from foundation_lab import Simulation, lab

pytestmark = pytest.mark.filterwarnings("error")

SETTINGS = {
    "routing_key": ["user", "orders.eu-west-1.created"],
    "rate_limit_key": ["ip", "tenant"],
    "idempotency_key": ["off", "order-12345"],
    "cache_key": ["user:1234:profile", "path+query"],
    "key": ["hot", "customerRegion2"],
    "keys": ["uniform", "zipf"],
    "session": ["sticky", "2026-morning"],
    "session_id": ["per_user", "per_tab"],
    "auth": ["basic", "oauth2-client-credentials"],
    "authorization": ["rbac", "abac"],
    "token": ["jwt", "opaque"],
    "burst_token": [100, 1000],
    "max_tokens": ["4k", "128k"],
    "cookie": ["none", "signed"],
    "signature": ["hs256", "ed25519"],
    "password_hash": ["bcrypt", "argon2id"],
    "secret_store": ["vault", "env"],
    "api_key_header": ["X-Api-Key", "Authorization"],
    "limit_by_api_key": ["on", "off"],
    "second_pass": ["skip", "full"],
    "pin": ["core0", "none"],
    "salt": ["none", "per-user"],
    "email": ["sync", "queued"],
    "ip": ["v4", "v6"],
    "address": ["10.0.0.1:80", "10.0.0.2:80"],
    "args": ["--fast", "--workers 8"],
    "query_string": ["limit=10", "limit=1000"],
    "endpoint": ["/items?limit=10", "/items?limit=1000&sort_key=name"],
    "url": ["https://shop.test/search?q=tea#top", "postgres://app@db:5432/shop?sslmode=require"],
    "dsn": ["sqlite:///shop.db", "postgresql://db:5432/shop"],
    "model": ["small-2026-08-06", "large-70b-instruct"],
}


def cost(seed, **setting):
    return seed + len(str(setting))


@pytest.mark.parametrize(("name", "values"), SETTINGS.items(), ids=SETTINGS)
def test_sweep_has_the_values_in_its_table(name, values):
    results = lab.sweep(cost, {name: values}, seeds=1, workers=0, progress=False)
    assert results.frame[name].to_list() == values


@pytest.mark.parametrize("has_results", [True, False], ids=["today", "as in 0.4.0"])
def test_stored_sweep_opens_with_its_values(tmp_path, has_results):
    settings = [{name: values[place] for name, values in SETTINGS.items()} for place in (0, 1)]
    lab.sweep(cost, settings, seeds=1, workers=0, progress=False, out=tmp_path)
    if not has_results:
        (tmp_path / "last_results.json").unlink()
    assert lab.load(tmp_path).frame.select(*SETTINGS).to_dict(as_series=False) == SETTINGS


def test_saved_run_is_reproduced_without_giving_its_values_again(tmp_path):
    def model(seed=1, **setting):
        sim = Simulation(seed)
        sim.telemetry.emit("shop.opened", setting=str(setting))
        return sim

    setting = {name: values[1] for name, values in SETTINGS.items()}
    lab.run(model, until=1, overrides=setting).save(tmp_path / "run")
    assert lab.load(tmp_path / "run").parameters == setting
    assert lab.reproduce(tmp_path / "run", model).identical
