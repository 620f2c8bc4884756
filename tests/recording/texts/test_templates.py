"""Messages of one logging statement get one template, which has no ids and no secrets."""

import polars as pl
import pytest

from foundation_lab.recording.texts.levels import severity
from foundation_lab.recording.texts.templates import templates_of


@pytest.mark.parametrize(
    ("message", "template"),
    [
        ("saved order 17 in 3.5ms", "saved order * in *"),
        ("dial tcp 10.0.0.7:5432: connection refused", "dial tcp *: connection refused"),
        ("cart 6f1c2a9e-0b1d-4c55-9f7e-2a8d1c3b4e5f of 'ann' expired", "cart * of * expired"),
        ("can't find commit deadbeef", "can't find commit *"),
        ("mail to ann@shop.test bounced", "mail to * bounced"),
        ("login user=ann ok", "login user=* ok"),
        ("[search][city: Oslo][tags: [red, blue]]", "[search][city: *][tags: *]"),
        ("payment failed: declined", "payment failed: declined"),
        ("ids 1, 2, 3 expired on Sat May 04 07:00:00", "ids * expired on *"),
        ("\n  first   line\nsecond line", "first line"),
        ("GET https://ann:hunter@shop.test/pay?key=abc", "GET https://shop.test/pay"),
        ("wrong password: hunter for ann", "wrong password: * for ann"),
        ("sent Bearer abcdefghijklmnop", "sent Bearer *"),
        ("a b c d e f g h i j k l m n", "a b c d e f g h i j k l"),
        ("a b c d e f g h i j k l m java.io.IOException", "a b c d e f g h i j k l … IOException"),
        ("", ""),
        (None, None),
    ],
)
def test_template_masks_what_varies(message, template):
    assert templates_of(pl.Series([message])).to_list() == [template]


def test_templates_keep_the_order_of_the_messages():
    messages = pl.Series(["b 1", None, "a 2", "b 3", "b 1"])
    assert templates_of(messages).to_list() == ["b *", None, "a *", "b *", "b *"]
    assert templates_of(messages.clear()).to_list() == []


def test_levels_of_different_libraries_get_the_same_severity():
    levels = pl.DataFrame({"level": ["Warning", "crit", "E", "DEBUG1", "notice", "50", None]})
    found = levels.select(severity(pl.col("level"))).to_series().to_list()
    assert found == ["WARN", "FATAL", "ERROR", "DEBUG", "INFO", "ERROR", None]
