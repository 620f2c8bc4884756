"""Regular expressions mean what they mean in RE2."""

import pickle

import pytest

from foundation_lab.alerting import AlertRule
from foundation_lab.telemetry.promql.regex import pattern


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
        (r"\p{Greek}+", "aβλ", "βλ"),
        (r"\pL{1,999}", "1é", "é"),
        (r"\\C", r"\C", r"\C"),
        (r"\Q\C", r"\C", r"\C"),
        ("(?<name>a)|(?P<name>b)", "b", "b"),
    ],
)
def test_pattern_matches_as_in_re2(text, value, matched):
    found = pattern(text).search(value)
    assert (found and found[0]) == matched


@pytest.mark.parametrize(
    "text",
    ["(?!a).*", "(?<=a)b", r"(a)\1", "(?>a)", "a*+", r"a\Z", r"[\u00e9]", "(?x)a", "(a{100}){11}"],
)
def test_pattern_of_python_alone_is_refused_without_any_output(text, capfd):
    with pytest.raises(ValueError, match="is not a valid regular expression"):
        pattern(text)
    assert capfd.readouterr() == ("", "")


@pytest.mark.parametrize("text", [r"\C+", r"\\\C", r"\Qa\E\C"])
def test_escape_for_one_byte_is_refused_as_in_go(text):
    with pytest.raises(ValueError, match="is not a valid regular expression"):
        pattern(text)


@pytest.mark.parametrize("expr", ['up{a=~"(?!b).*"}', 'label_replace(up, "a", "", "b", "(?!c)")'])
def test_rule_with_a_lookaround_is_refused_with_a_remedy(expr):
    with pytest.raises(ValueError, match="use a second matcher"):
        AlertRule("A", expr)


@pytest.mark.parametrize("dotall", [False, True])
def test_pickled_pattern_keeps_the_meaning_of_a_dot(dotall):
    copy = pickle.loads(pickle.dumps(pattern("a.b", dotall=dotall)))
    assert bool(copy.fullmatch("a\nb")) is dotall
