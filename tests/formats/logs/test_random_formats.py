"""The real nginx, Apache and HAProxy write random formats, and the client knows the truth."""

import random
import re
import tempfile
import time
import warnings
from dataclasses import replace
from datetime import datetime
from pathlib import Path
from typing import NamedTuple

import pytest

from foundation_lab import formats
from foundation_lab.errors import InvalidFile
from tests.formats.logs import servers

pytestmark = pytest.mark.server

FORMATS = 25
SLACK = 0.01
"""Seconds; servers round to milliseconds, and some read a coarse clock."""
OUTCOMES = {200: "ok", 500: "error", 502: "error", 503: "rejected"}
PATHS = ["/first", "/slow", "/fail", "/retry", "/local", *(f"/item/{n}" for n in range(7))]
AGENTS = ["curl/8.1", "Mozilla/5.0 (X11; Linux) Gecko, like 200 0.500", 'a "quoted" 404 | b']


class Choices(NamedTuple):
    """A format has one of the first four, and some of the others."""

    times: list[str]
    requests: list[str]
    statuses: list[str]
    durations: list[str]
    others: list[str]


CHOICES = {
    "nginx": Choices(
        ["[$time_local]", "$time_iso8601", "$msec"],
        ['"$request"', "$request", "$request_method $request_uri", '"$request_method $uri"',
         "$request_method $scheme://$host$request_uri"],
        ["$status"],
        ["$request_time", "rt=$request_time", '"$request_time"', "${request_time}s"],
        ["$remote_addr", "$remote_user", "$body_bytes_sent", '"$http_referer"', "$host",
         '"$http_user_agent"', "$http_x_forwarded_for", "$upstream_addr", "$upstream_status",
         "$upstream_response_time", "$upstream_connect_time", "$request_length", "$connection",
         "$pipe", "$gzip_ratio", "$upstream_cache_status", "$request_id", "$arg_key", "$args"],
    ),
    "apache": Choices(
        ["%t", "%{end:usec}t", "%{sec}t.%{usec_frac}t", "[%{%d/%b/%Y %T}t.%{msec_frac}t %{%z}t]",
         "%{end:%FT%T%z}t", "%{%a %b %e %r %Y}t"],
        ['"%r"', "%r", "%m %U%q", '"%m %U %H"'],
        ["%>s", "%s"],
        ["%D", "%{ms}T", "%T/%D", "%{us}T"],
        ["%h", "%l", "%u", "%b", '"%{Referer}i"', '"%{User-Agent}i"', "%{X-Forwarded-For}i", "%v",
         "%v:%p", "%k", "%X", "%P", "%{remote}p", "%400{Host}i", "%{Content-Length}o", "100%%"],
    ),
    "haproxy": Choices(
        ["[%tr]", "[%t]", "%Ts.%ms", "[%trl]"],
        ["%{+Q}r", "%r", "%HM %HU", "%HM %{+Q}HP"],
        ["%ST"],
        ["%Ta", "%TR/%Tw/%Tc/%Tr/%Ta", "%Tt"],
        ["%ci:%cp", "%ft", "%b/%s", "%B", "%CC", "%tsc", "%ac/%fc", "%[src]", "%{+Q}[be_name]"],
    ),
}  # fmt: skip


def random_format(server, seed):
    """Return a format; every other one begins like the common format, as most real ones do."""
    rng = random.Random(seed)
    *needed, others = CHOICES[server]
    fields = [rng.choice(each) for each in needed] + rng.sample(others, rng.randint(1, 7))
    rng.shuffle(fields)
    if seed % 2:
        usual = [each[0] for each in needed[:3]]
        rest = [each for each in fields if not any(each in kind for kind in needed[:3])]
        return " ".join(
            [others[0], *usual[:2], *rest[: seed % 3 // 2], usual[2], *rest[seed % 3 // 2 :]]
        )
    if server == "nginx" and seed % 8 == 0:
        pairs = (f'"k{n}":"{each.replace(chr(34), "")}"' for n, each in enumerate(fields))
        return "{" + ",".join(pairs) + "}"
    return rng.choice([" ", " ", "|", " - ", "\t"]).join(fields)


def directive(server, name, text):
    """Return a format as it stands in the configuration."""
    if server == "nginx":
        middle = text.find(" ", len(text) // 2) + 1
        escape = "escape=json " * text.startswith("{")
        return f"log_format {name} {escape}'{text[:middle]}'\n    '{text[middle:]}';"
    quoted = '"' + text.replace('"', '\\"').replace("\t", "\\t") + '"'
    return f"LogFormat {quoted} {name}" if server == "apache" else f"log-format {quoted}"


def configure(server, directives):
    """Return a server that writes the file NAME.log for each directive, and its configuration."""
    if server == "haproxy":
        (line,) = directives.values()
        text = servers.HAPROXY.files["haproxy.cfg"].replace("option httplog", line)
        return replace(servers.HAPROXY, files={"haproxy.cfg": text}), "haproxy.cfg"
    lines = "\n".join(directives.values())
    if server == "nginx":
        logs = "".join(f"access_log {name}.log {name};" for name in directives)
        text = servers.NGINX.files["nginx.conf"].replace("upstream shop", f"{lines}\nupstream shop")
        text = text.replace("location / ", f"{logs} location /local {{ return 503; }} location / ")
        return replace(servers.NGINX, files={"nginx.conf": text}), "nginx.conf"
    logs = "".join(f"CustomLog {name}.log {name}\n" for name in directives)
    text = f"{servers.APACHE.files['apache.conf']}\n{lines}\n{logs}"
    return replace(servers.APACHE, files={"apache.conf": text}), "apache.conf"


def mistakes(recording, backend, stopped):
    """Return the fields that differ from what the client and the backend saw."""
    if recording.calls.is_empty():
        return ["no calls"]
    origin = datetime.fromisoformat(recording.facts.start).timestamp()
    calls = recording.with_attributes()
    found = [] if len(calls) == len(backend.requests) else ["count"]
    _, *ends = (*(each.sent for each in backend.requests.values()), stopped)
    latest = dict(zip(backend.requests, ends, strict=True))
    for call in calls.iter_rows(named=True):
        path = str(call["operation"]).removeprefix("GET ")
        if not str(call["operation"]).startswith("GET ") or path not in backend.requests:
            found.append(f"operation {call['operation']}")
            continue
        true, duration = backend.requests[path], call["duration"]
        if call["outcome"] != OUTCOMES[true.status]:
            found.append(f"outcome of {path}")
        # A server may take a moment to write its line after the client has the answer.
        if duration is None or not true.held - SLACK <= duration <= latest[path] - true.sent + 1:
            found.append(f"duration of {path}")
        elif (
            not true.sent - 1 - SLACK
            <= origin + call["start"]
            <= (true.arrived or latest[path]) + 1
        ):
            found.append(f"start of {path}")
        agent = backend.headers[path]["User-Agent"]
        if re.sub(r'\\x22|\\"', '"', call.get("user_agent") or agent) != agent:
            found.append(f"user agent of {path}")
    return found


def run(server, directives, folder, paths=PATHS):
    """Return the configuration's file, and a function that lists the mistakes of a recording."""
    program, file = configure(server, directives)
    if program.program is None:
        pytest.skip(f"not installed: apt-get install -y {program.package}")
    folder.chmod(0o777)
    with servers.backend() as backend:
        for number, path in enumerate(paths):
            forwarded = ", ".join(["192.0.2.7"] * (number % 3 + 1))
            backend.headers[path] = {"User-Agent": AGENTS[number % 3], "X-Forwarded-For": forwarded}
        program.serve(folder, backend, paths)
    stopped = time.time()
    return folder / file, lambda recording: mistakes(recording, backend, stopped)


def check_without_format(log, find_mistakes):
    """Assert that a log is read rightly, or that the user is asked for its format."""
    with warnings.catch_warnings(record=True) as seen:
        warnings.simplefilter("always")
        try:
            found = find_mistakes(formats.read(log))
        except InvalidFile as error:
            found, messages = ["refused"], [str(error)]
        else:
            messages = [str(each.message) for each in seen]
    assert not found or any("format" in each for each in messages), log.read_text()


@pytest.fixture
def folder():
    # Not tmp_path: servers that start as root continue as a user who cannot enter it.
    with tempfile.TemporaryDirectory() as name:
        yield Path(name)


@pytest.mark.parametrize("server", ["nginx", "apache"])
def test_random_formats_give_what_the_client_saw(server, folder):
    texts = {f"f{seed}": random_format(server, seed) for seed in range(FORMATS)}
    directives = {name: directive(server, name, text) for name, text in texts.items()}
    configuration, find_mistakes = run(server, directives, folder)
    for number, name in enumerate(texts):
        log = folder / f"{name}.log"
        given = (f"{configuration}:{name}", directives[name], texts[name])[number % 3]
        recording = formats.read(log, format=given)
        assert find_mistakes(recording) == [], texts[name]
        assert "s3cret" not in recording.describe() + str(recording.with_attributes().rows())
        assert "192.0.2.7" not in recording.describe()
        check_without_format(log, find_mistakes)


@pytest.mark.parametrize("seed", range(6))
def test_random_format_of_haproxy_gives_what_the_client_saw(seed, folder):
    line = directive("haproxy", "", random_format("haproxy", seed))
    configuration, find_mistakes = run("haproxy", {"": line}, folder, ["/first", "/fail", "/last"])
    log = folder / "output.log"
    lines = log.read_text().splitlines()
    log.write_text("\n".join(each for each in lines if "GET" in each))  # without its notices
    assert find_mistakes(formats.read(log, format=configuration)) == [], line
