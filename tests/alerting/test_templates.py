"""Templates in annotations."""

import json
import subprocess
from pathlib import Path

import pytest

from foundation_lab.alerting import AlertRule, RuleGroup, backtest_series, rule_file
from tests.alerting.promql.by_hand import series
from tests.alerting.promql.promtool import needs_promtool, notation, values

GIVEN = [series("depth", 1234.5, host="db.eu:90"), series("up", 1, n="a"), series("up", 2, n="b")]
TEXTS = (
    '{{ query "sum(up)" | first | value }} {{ (index (query "sort_desc(up)") 0).Labels.n }}',
    '{{ range $i, $s := query "up" | sortByLabel "n" }}{{$i}}{{label "n" $s}}{{.Value}}{{ end }}',
    '{{ with printf "up{n=%q}" "c" | query }}some{{ else }}none of {{ $.Labels.host }}{{ end }}',
    "{{ range $name, $text := $labels }}{{ $name }}={{ $text }} {{ end }}{{ len $labels }}",
    "{{$a := 1}}{{if true}}{{ $a := 2 }}{{ end }}{{ $a }}{{ if 1 }}{{ $a = 3 }}{{ end }}{{ $a }}",
    '{{ and (gt $value 1.0) (eq $labels.host "a" "db.eu:90") }} {{ or $labels.zone "}}" }}',
    '{{ $value | humanizeTimestamp }} {{ toTime 0 }} {{ humanizeTimestamp "NaN" }}',
    '{{ stripDomain $labels.host }} {{ stripDomain "10.0.0.1:80" }} {{ slice $labels.host 1 4 }}',
    '{{ reReplaceAll "(.*):.*" "${1}x" $labels.host }} {{ reReplaceAll "a*" "-" "baac" }}',
    '{{ printf "%.f %d %s %v" $value $value $value 2 }} {{ print 1 2 "a" 3 }}{{ println 1 "a" }}',
    '{{ graphLink "a > 1" }} {{ tableLink "a" }} {{ urlquery "a b/" }} {{ html "<\'>" }}',
    "a {{- /* it's a \"comment */ -}} b{{ $externalURL }}{{ $externalLabels.zone }}",
    '{{ parseDuration "1h" }} {{ (args 1 2).arg1 }} {{ index $labels "host" }} {{ query "none" }}',
    '{{ printf "%g %.2v %+08.1f %-9.1e| %G" $value $value $value $value 1e-7 }}',
    '{{ printf "%i %5d %.2f%" $value $value $value }} {{ printf "%s" 1 "b" }} {{ printf "%d" }}',
    '{{ printf "%[2]s %[1]q %3.1s %x" "é\\t" "b" "c" }} {{ printf "%*d %#x %t" 4 1 255 true }}',
    '{{ stripPort "http://a:80" }} {{ stripPort "[::1]:80" }} {{ stripPort "::1" }} {{ . }}',
    '{{ stripDomain "a.b:http" }} {{ title "a_b c-d ßé" }} {{ toUpper "ßé" }} {{ html $value }}',
    '{{ slice "éa" 2 }} {{ index "abc" 1 }} {{ 0x10 }} {{ 010 }}',
)


@needs_promtool
def test_annotations_equal_those_of_prometheus(tmp_path: Path) -> None:
    rule = AlertRule("A", "depth", annotations={f"a{n}": text for n, text in enumerate(TEXTS)})
    (step,) = backtest_series(GIVEN, [rule], until=0).steps
    alert = {"exp_labels": GIVEN[0].labels, "exp_annotations": step.annotations}
    test = {
        "interval": "1m",
        "input_series": [{"series": notation(each), "values": values(each)} for each in GIVEN],
        "alert_rule_test": [{"eval_time": "0s", "alertname": "A", "exp_alerts": [alert]}],
    }
    (tmp_path / "rules").write_text(rule_file([RuleGroup("g", [rule])]))
    (tmp_path / "test").write_text(json.dumps({"rule_files": ["rules"], "tests": [test]}))
    command = ["promtool", "test", "rules", "test"]
    run = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert run.returncode == 0, run.stderr


@pytest.mark.parametrize(
    "text",
    [
        'query "none" | first',
        "$value.real",
        "humanize $labels.host",
        'query "up + on () up"',
        ".Foo",
        "toUpper $value",
        "$value | gt 1",
        'slice "abc" 1 9',
        'parseDuration "1.5h"',
        'match "(?=a)" "a"',
    ],
)
def test_alert_fires_although_its_annotation_fails(text: str) -> None:
    rule = AlertRule("A", "depth", annotations={"summary": f"{{{{ {text} }}}}"})
    (step,) = backtest_series(GIVEN, [rule], until=0).steps
    assert step.annotations["summary"].startswith("<error expanding template: ")


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("{{ $value | humanise }}", "Did you mean 'humanize'"),
        ("{{ $value * 100 }}", r"unexpected '\*'"),
        ("{{ (1 }}", r"'\)' is missing"),
        ("{{ }}", "a value is missing"),
        ("{{ $value }", "is not closed"),
        ("{{ if 1 }}{{ else 2 }}{{ end }}", "is not closed"),
        ('{{ query "up" }}', "not supported in labels"),
    ],
)
def test_wrong_template_is_refused(text: str, message: str) -> None:
    with pytest.raises(ValueError, match=message):
        AlertRule("A", "depth", labels={"text": text})


def test_annotation_names_the_series_of_its_own_alert() -> None:
    rule = AlertRule("A", "a == 1 or b == 1", annotations={"metric": "{{ $labels.__name__ }}"})
    history = backtest_series([series("a", 1, 0, 0), series("b", 0, 0, 1)], [rule], until=30)
    assert [step.annotations["metric"] for step in history.steps] == ["a", "a", "b"]


def test_now_is_the_time_of_the_evaluation() -> None:
    rule = AlertRule("A", "depth", for_="90s", annotations={"age": "{{ now | toDuration }}"})
    assert backtest_series(GIVEN, [rule], until=90).steps[-1].annotations["age"] == "1m30s"
