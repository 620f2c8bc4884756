"""Regular expressions mean what they mean in RE2."""

import pytest

from foundation_lab.telemetry.promql.regex import pattern, refusal


@pytest.mark.parametrize(
    ("text", "value", "matched"),
    [
        ("(?i)MÜNCHEN", "münchen", "münchen"),
        ("(?i)[À-Þ]+", "éa", "é"),
        ("(?i:É)É", "éé", None),
        (r"(?i)\w+", "aé", "a"),
        ("(?U)a+", "aa", "a"),
        ("(?U)a+?", "aa", "aa"),
        ("a$", "a\n", None),
        ("(?m)a$", "a\n", "a"),
        (r"\s", "\v", None),
        (r"^*\12", "\n", "\n"),
        ("a{,2}", "a{,2}", "a{,2}"),
        ("[+--]", ",", ","),
    ],
)
def test_pattern_matches_as_in_re2(text, value, matched):
    found = pattern(text).search(value)
    assert (found and found[0], refusal(text)) == (matched, None)


@pytest.mark.parametrize(
    "text",
    ["(?!a).*", "(?<=a)b", r"(a)\1", "(?>a)", "a*+", r"a\Z", r"[\u00e9]", "(?x)a", "(a{100}){11}"],
)
def test_pattern_of_python_alone_is_usable_but_has_a_refusal(text):
    pattern(text)
    assert refusal(text).remedy


@pytest.mark.parametrize(
    "text", [r"\(?!a", "[(?!]", r"\\1", r"\Q(?=\E", r"\++", "(a{100}){10}b{9}"]
)
def test_similar_pattern_of_re2_has_no_refusal(text):
    assert refusal(text) is None
