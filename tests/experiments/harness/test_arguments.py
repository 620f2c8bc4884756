"""Arguments are shown without secrets, in runs and in experiments alike. All keys are made up."""

import enum
import math
import warnings
from dataclasses import dataclass
from datetime import timedelta
from functools import partial
from http import HTTPStatus
from itertools import count
from pathlib import Path
from types import SimpleNamespace
from typing import NamedTuple

import numpy as np
import pytest

from foundation_lab import Simulation, exponential, lab
from foundation_lab.alerting import Secret
from foundation_lab.experiments.harness.arguments import literal, noted, redacted, secrets_in
from foundation_lab.experiments.harness.settings import Masks, labels
from tests.experiments.harness.models import sweep_here
from tests.handed_over import KEY


@dataclass
class Login:
    openai_key: str


def call_with(name, value):
    run = lab.run(lambda seed, **_: Simulation(seed), until=1, overrides={name: value})
    return run.facts.function


@pytest.mark.parametrize(
    ("name", "value"),
    [
        *((name, KEY) for name in ("key", "routing_key", "accessToken", "db_pass", "cache_key")),
        ("provider", f"sk-proj-{KEY}"),
        ("remote", f"token ghp_{KEY}"),
        ("database", f"postgres://app:{KEY}@db/app"),
        ("url", f"https://shop.test/pay?code={KEY}"),
        ("url", f"/items?limit=10&token={KEY}"),
        ("url", f"/items?{KEY}"),
        ("url", f"https://{KEY}@shop.test/items?limit=10"),
        ("url", f"host=db password={KEY}"),
        ("password_of_admin", KEY),
        ("tokens", {"ann": KEY}),
        ("api_keys", {"first": [KEY]}),
        ("api_keys", [KEY] * 30),
        ("password", KEY.encode()),
        ("password", 47114711),
        ("headers", [("X-Api-Key", KEY)]),
        ("options", {"login": Login(KEY)}),
        ("options", SimpleNamespace(signing_key=KEY)),
        ("connect", partial(dict, signing_key=KEY)),
    ],
    ids=count(),
)
def test_secret_is_hidden(name, value):
    call = call_with(name, value)
    shown = repr([call, labels([Masks().shown({name: value})])])
    assert KEY not in shown
    assert "47114711" not in shown
    assert call.values == {}


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("email_workers", 8),
        ("pass_rate", 0.9),
        ("auth", False),
        ("api_key", None),
        ("max_tokens", 4096),
        ("calls_per_api_key", 100_000),
        ("password_check", "50ms"),
        ("partition_key", "tenant"),
        ("email_provider", "local"),
        ("services.secrets.discipline", "lifo"),
        ("limits", {"auth": (1,), 2: [-math.inf, {"info"}]}),
        ("hourly_rates", [0.5] * 168),
    ],
    ids=count(),
)
def test_other_value_is_kept_exactly(name, value):
    assert call_with(name, value).values == {name: value}
    assert Masks().shown({name: value}) == {name: value}


def test_defaults_are_noted_as_they_were_before_the_run():
    def model(seed=1, until=5, work=exponential(0.5), log=[]):  # noqa: B006, B008  (as users do)
        log.append(seed)
        return Simulation(seed)

    assert lab.run(model, until=1).parameters == {"work": "Exponential(mean=0.5)", "log": []}


def test_experiment_runs_with_its_keys_and_shows_none(tmp_path):
    def model(seed, api_key):
        return {"length": len(api_key) + seed / 1000}

    keys = [KEY, KEY * 2]
    with pytest.warns(UserWarning, match="rename api_key") as warned:
        results = sweep_here(model, {"api_key": keys}, seeds=1, out=tmp_path)
    assert len(warned) == 1
    expected = [("***", len(KEY)), ("*** (2)", 2 * len(KEY))]
    assert results.frame.select("api_key", "length").rows() == expected
    assert results.summary(baseline={"api_key": keys[1]})["difference"][0] == -len(KEY)
    lab.report(results, tmp_path / "page.html")
    assert [each for each in tmp_path.iterdir() if KEY.encode() in each.read_bytes()] == []

    with pytest.warns(UserWarning, match="looks like a secret"):
        found = lab.find(model, "api_key", keys, at_least={"length": 30}, workers=0)
    assert found.value == keys[1]
    assert KEY not in repr(found) + found._repr_html_() + repr(results.runs)


class Size(NamedTuple):
    width: int


@pytest.mark.parametrize(
    ("value", "text"),
    [
        (HTTPStatus.OK, "HTTPStatus.OK"),
        (np.int64(3), "3"),
        (timedelta(1), "datetime.timedelta(days=1)"),
        (Path("data/day.csv"), "Path('data/day.csv')"),
        (max, "max"),
        (Size(2), "Size(width=2)"),
        (Login(KEY), "Login(openai_key='***')"),
        ({"a": (1,)}, "{'a': (1,)}"),
        (set(), "set()"),
        ({8, 1}, "{1, 8}"),
        (object(), "<object>"),
        ("a" * 201, "<str>"),
        ([0] * 21, "<list>"),
        ([[[[1]]]], "[[[<list>]]]"),
    ],
    ids=count(),
)
def test_argument_is_shown_as_python_text_or_by_its_type(value, text):
    assert noted("option", value) == text


@pytest.mark.parametrize("value", ["a" * 200, ["a"] * 20, [[[1]]], (1, 2)], ids=count())
def test_largest_setting_is_shown_and_stored_whole(value):
    assert noted("option", value) == literal("option", value) == repr(value)


@pytest.mark.parametrize("value", [["a"] * 21, [[[[1]]]], [10] * 2501, math.nan], ids=count())
def test_larger_or_inexact_argument_is_not_stored(value):
    assert literal("option", value) is None


@pytest.mark.parametrize(
    ("name", "plain", "secret"),
    [
        ("cvv", 99, 100),
        ("pin", "core0", "4711"),
        ("token", "argon2id", "made-up-7731"),
        ("authorization", "rbac", "Basic bWFkZTpVcA"),
        ("idempotency_key", "order-12345", "00000000-1111-2222-3333-444444444444"),
        ("db_pass", "", "open"),
        ("stripe_key", "", "open"),
        ("password", "", "open"),
        ("db.cache_key", "user", KEY),
    ],
)
def test_value_decides_whether_an_argument_is_secret(name, plain, secret):
    assert (noted(name, plain), noted(name, secret)) == (repr(plain), "'***'")


def test_error_loses_the_longest_secret_that_it_quotes():
    arguments = {"password": "sesame", "api_key": "open-sesame"}
    assert redacted("wrong: sesame, open-sesame", arguments) == "wrong: ***, ***"


@pytest.mark.parametrize(
    ("arguments", "error", "shown"),
    [
        ({"password": "x7Qp2"}, "x7Qp2: bad login 'x7Qp2'.", "***: bad login '***'."),
        ({"password": "x7Qp2"}, r"pw%3Dx7Qp2 b'\nx7Qp2' 密码x7Qp2", r"pw%3D*** b'\n***' 密码***"),
        (
            {"password": "db"},
            "db_main, mongodb and dbs refuse db",
            "db_main, mongodb and dbs refuse ***",
        ),
        ({"password": "a+$"}, "a+$ is not aa", "*** is not aa"),
        ({"pin": 4821}, "pin=4821, 4821.0 or 4821,4822.", "pin=***, ***.0 or ***,4822."),
        (
            {"pin": np.int64(4821)},
            "14821 at 0.4821 or 4821.05: 4821",
            "14821 at 0.4821 or 4821.05: ***",
        ),
        ({"url": "redis://:k9@cache:6379/0"}, "k9 on port 6379", "*** on port 6379"),
        ({"password": "ann:2024:x7Qp2"}, "x7Qp2 expired in 2024", "*** expired in 2024"),
        (
            {"hook": Secret("https://chat.test/a")},
            "no route to https://chat.test/a",
            "no route to ***",
        ),
    ],
)
def test_error_loses_a_short_secret_only_as_a_whole_word(arguments, error, shown):
    assert redacted(error, arguments) == shown


@pytest.mark.parametrize(
    ("argument", "quoted"),
    [
        ({"database": "postgres://app:opensesame@db/app"}, "opensesame"),
        ({"authorization": f"Bearer {KEY}"}, KEY),
        ({"password": "open/sesame"}, "open%2Fsesame"),
        ({"password": "open\\sesame"}, "open\\\\sesame"),
        ({"password": "open\nsesame"}, "open sesame"),
    ],
)
def test_error_loses_a_secret_that_is_escaped_or_part_of_an_argument(argument, quoted):
    assert redacted(f"{quoted} was refused", argument) == "*** was refused"


def test_warning_does_not_recommend_another_name_for_a_key_of_a_known_form():
    with pytest.warns(UserWarning, match="To keep the settings readable, vary a label"):
        sweep_here(lambda seed, provider: seed, {"provider": [f"sk-{KEY}"]}, seeds=1)


def test_search_for_secrets_ends_in_an_argument_that_holds_itself():
    options = {"password": "sesame", "rates": [0.5] * 1000}
    options["all"] = options
    assert secrets_in("options", options) == {"sesame": "***"}


def test_switches_and_members_of_an_enum_are_no_secrets():
    def model(seed, auth_token):
        return seed

    kinds = enum.StrEnum("kinds", ["jwt", "opaque"])
    vary = {"auth_token": ["none", "Disabled", *kinds]}
    shown = (
        lab.sweep(model, vary, seeds=2, workers=0).frame["auth_token"].unique(maintain_order=True)
    )
    assert [text.removeprefix("kinds.") for text in shown] == ["none", "Disabled", "jwt", "opaque"]
    for secret in ("none4me", enum.StrEnum("keys", {"live": "hunter22"}).live):
        with pytest.warns(UserWarning, match="looks like a secret"):
            hidden = lab.sweep(model, {"auth_token": [secret]}, seeds=2, workers=0)
        assert secret not in hidden.frame["auth_token"][0]


def test_a_sweep_over_secrets_runs_although_warnings_are_errors():
    passwords = {"password": ["hunter2-first", "hunter2-second"]}
    with warnings.catch_warnings(record=True, action="error") as shown:
        results = lab.sweep(lambda seed, password: len(password), passwords, seeds=1, workers=0)
    assert results.frame["value"].to_list() == [13, 14]
    assert ["looks like a secret" in str(warning.message) for warning in shown] == [True]
