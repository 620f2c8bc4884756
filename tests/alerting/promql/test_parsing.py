"""PromQL texts, and the errors in them."""

import re

import pytest

from foundation_lab.alerting.promql.parsing import parse


@pytest.mark.parametrize(
    ("text", "written"),
    [
        ("rate(a[2*1m] offset -(1m + 30) @ end())", "rate(a[2m] offset -1m30s @ end())"),
        ("a offset 100 + 2", "a offset 1m40s + 2"),
        ("max_over_time(a:b[1h:90] @ 1.5)", "max_over_time(a:b[1h:1m30s] @ 1.5)"),
        ('SUM({"a.b", "c.d"="e",}) BY ("c.d")', 'sum by ("c.d") ({__name__="a.b","c.d"="e"})'),
        ("+a > 1h # a comment\n OR count > Inf", "a > 3600 or count > +Inf"),
        ("{a='b'}", '{a="b"}'),
    ],
)
def test_text_is_read_and_written_again(text: str, written: str) -> None:
    assert str(parse(text)) == written
    assert parse(written) == parse(text)


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("errors_total > > 1", "column 16: unexpected '>'"),
        ("sum by client (a)", "column 8: unexpected 'client'; expected '('"),
        ("sum(a)\n  > 1 and\n", "line 2, column 10: unexpected end of the expression"),
        ("rat(a[5m])", "'rat' is not supported (column 1). Did you mean 'rate'?"),
        ("rate(a)", "'rate' expects (range vector), got (instant vector). Add a range"),
        ("a{b=500}", "column 5: unexpected '500'; expected a quoted string"),
        ('a{b="c}', 'column 5: the quote " is not closed'),
        ("a{1='c'}", "expected a label name"),
        (r'a{b=~"\d"}', "column 6: unknown escape"),
        ("a{b=~'[[:vowel:]]'}", "invalid character class range: [:vowel:]"),
        ("a{b='c' or b='d'}", "'or' between label matchers is not supported"),
        ("a{__name__='b'}", "specified twice"),
        ("{a=~'.*'}", "matches all series"),
        ("a[1.5h]", "column 3: unexpected '1.5h'"),
        ("a[1m/0]", "out of range"),
        ("a[0s]", "must be positive"),
        ("a[step()]", "'step' in a duration is not supported"),
        ("a[1m] anchored", "'anchored' is not supported"),
        ("a + fill(0) b", "modifier fill is not supported"),
        ("sum(a)[5m]", "use [5m:]"),
        ("a offset 1m[5m]", "before 'offset'"),
        ("sum(a) offset 1m", "'offset' must follow a selector"),
        ("a @ 1 @ 2", "'@' is specified twice"),
        ("topk(a)", "expected 2, got 1"),
        ("a[1m] > 1", "got a range vector"),
        ("1 > 2", "requires 'bool'"),
        ("histogram_count(abs(a))", "Use the _sum and _count metrics instead."),
        pytest.param("(" * 2000, "Nesting this deep is not supported", id="deep"),
    ],
)
def test_error_names_the_column_and_the_token(text: str, message: str) -> None:
    with pytest.raises(ValueError, match=re.escape(message)):
        parse(text)
