"""The formats that are found in a text or in the configuration of a server."""

import pytest

from foundation_lab.errors import InvalidFile
from foundation_lab.formats.logs.layouts import configuration
from foundation_lab.formats.logs.layouts.configuration import PREDEFINED, read_formats


@pytest.fixture
def found(monkeypatch):
    """Return a function that gives the server, the name and the text of each format."""
    seen = []
    any_format = read_formats("$a")[0]

    def note(each):
        seen.append((each.syntax.server, each.name, each.text))
        return any_format

    def found(given):
        seen.clear()
        read_formats(given)
        return seen

    monkeypatch.setattr(configuration, "_compile", note)
    return found


TEXTS = [
    ("$a $b", "nginx", [("", "$a $b")]),
    (r"$a\t$b", "nginx", [("", r"$a\t$b"), ("", "$a\t$b")]),
    ("'$a' ' $b'", "nginx", [("", "'$a' ' $b'"), ("", "$a $b")]),
    ("main '$a'", "nginx", [("", "main '$a'"), ("main", "$a")]),
    (
        "# log_format old '$a';\nhttp { log_format new escape=json '$b;' # $c\n ${d}; }",
        "nginx",
        [("new", "$b;${d}")],
    ),
    ("map $u $v { ~(?<x>.) 1; }\nlog_format m '$x';", "nginx", [("m", "$x")]),
    (
        "access_log off;\n# access_log /a;\nlog_format m $a;\naccess_log /b m;",
        "nginx",
        [("m", "$a")],
    ),
    ("access_log /a combined buffer=8k;", "nginx", [("combined", PREDEFINED["combined"])]),
    (
        'logformat "%h \\\n\\"%r\\"" a\nCustomLog "/a b" "%D"\nCustomLog /c "a"',
        "Apache",
        [("a", '%h "%r"'), ("", "%D")],
    ),
    (
        "defaults\n option tcplog\nlisten web\n log-format %ci\\ %ST # x\n log-format '%b",
        "HAProxy",
        [("defaults", PREDEFINED["tcplog"]), ("web", "%ci %ST")],
    ),
    (r"%ci\ %ST", "HAProxy", [("", r"%ci\ %ST"), ("", "%ci %ST")]),
    ("other = '%(h)s'\naccess_log_format = ('%(s)s ' '%(D)s')", "gunicorn", [("", "%(s)s %(D)s")]),
    ("gunicorn --access-logformat='%(s)s' app", "gunicorn", [("", "%(s)s")]),
    (
        "a:\n- b: {app: 5, s: '%RESPONSE_CODE%', d: '%DURATION%'}",
        "Envoy",
        [("", {"app": "", "s": "%RESPONSE_CODE%", "d": "%DURATION%"})],
    ),
    (
        "a: &x {f: '%DURATION% %PROTOCOL%'}\nb: *x\nc: {header: '%DURATION%'}",
        "Envoy",
        [("", "%DURATION% %PROTOCOL%")],
    ),
]


@pytest.mark.parametrize(("text", "server", "formats"), TEXTS, ids=range(len(TEXTS)))
def test_text_has_these_readings_and_no_others(found, text, server, formats):
    assert found(text) == [(server, *each) for each in formats]


TWO = "log_format a '$a';\nlog_format common '$b';"


@pytest.mark.parametrize(
    ("content", "name", "texts"),
    [
        (TWO, "", ["$a", "$b"]),
        (TWO, ":common", ["$b"]),
        (TWO, ":combined", [PREDEFINED["combined"]]),
        ("$a $b\n", "", ["$a $b"]),
        ("'$a'\n'$b'", "", ["'$a'\n'$b'", "$a$b"]),
    ],
)
def test_file_has_its_own_formats_before_the_predefined_ones(found, tmp_path, content, name, texts):
    (path := tmp_path / "server.conf").write_bytes(content.encode())
    assert [text for _, _, text in found(f"{path}{name}")] == texts


@pytest.mark.parametrize(
    ("content", "name", "reason"),
    [
        (TWO, ":b", "no log format named 'b' found. Available formats: a, common"),
        (
            "root $a;\nroot $b;",
            "",
            (
                "no log format found. Includes are not followed, so pass the included file or the "
                "format string."
            ),
        ),
        (
            TWO + "\n",
            "",
            (
                "too large for a configuration file. Set format to the server's configuration, "
                "not its log."
            ),
        ),
    ],
)
def test_file_without_the_format_is_refused(monkeypatch, tmp_path, content, name, reason):
    monkeypatch.setattr(configuration, "_LARGEST", len(TWO))
    (path := tmp_path / "server.conf").write_bytes(content.encode())
    with pytest.raises(InvalidFile) as caught:
        read_formats(f"{path}{name}")
    assert str(caught.value) == f"{path}: {reason}"


def test_formats_are_named_after_their_server_and_directive():
    texts = ("$a", "log_format m '$a';", "(?P<status>...)")
    assert [read_formats(each)[0].dialect.name for each in texts] == [
        "log of nginx in the given format",
        "log of nginx in the format 'm'",
        "log in the given format",
    ]
