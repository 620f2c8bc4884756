"""Strings in PromQL, and lengths of time in the arguments of rules."""

from __future__ import annotations

from datetime import timedelta
from typing import Any

import numpy as np
import pytest

from foundation_lab.alerting import AlertRule, PatternRule, Route, Silence, query, selector
from foundation_lab.alerting.promql.parsing import parse
from foundation_lab.alerting.templates import Template


@pytest.mark.parametrize(
    ("literal", "value"),
    [
        (r"`\d+\n\`", "\\d+\\n\\"),
        ('`"a"\n#`', '"a"\n#'),
        (r'"\xc3\xbc\303\274\u00fc\U000000fcü"', "ü" * 5),
        (r'"\\xc3`\""', '\\xc3`"'),
        (r"'\'\t\r\a\x00'", "'\t\r\a\0"),
    ],
)
def test_strings_have_the_values_of_go(literal: str, value: str) -> None:
    parsed = parse(f"# it's a ` comment\nup{{a={literal}}}")
    assert parsed.matchers[0].value == value
    assert str(parse(str(parsed))) == str(parsed)


@pytest.mark.parametrize(
    ("text", "says"),
    [(r"\d", "use backticks"), (r"\xfc", "not valid UTF-8"), (r"\ud800", "not valid UTF-8")],
)
def test_invalid_escape_is_refused(text: str, says: str) -> None:
    with pytest.raises(ValueError, match=says):
        parse(f'up{{a="{text}"}}')


def test_templates_have_the_same_escapes() -> None:
    assert Template.of(r'{{ "\xc3\xbc" }}').filled({}, 0) == "ü"


@pytest.mark.parametrize("length", ["1h30m", "1.5h", "90min", np.int64(5400), timedelta(hours=1.5)])
def test_all_arguments_take_the_same_lengths_of_time(length: Any) -> None:
    assert str(selector("x").rate(length) > np.int64(2)) == "rate(x[1h30m]) > 2"
    assert AlertRule("A", "up", for_=length).as_file()["for"] == "1h30m"
    rule = PatternRule(
        name="A", event="foundation.request.finished", for_=length, quiet_period=length
    )
    assert (rule.for_, rule.quiet_period) == (5400, 5400)
    assert Route(notifiers=["a"], group_wait=length).group_wait == 5400
    assert Silence(matchers={"a": "b"}, end=length).end == 5400
    assert list(query("vector(1)", [], until=length, every=length)["time"]) == [0, 5400]
