"""CPU time and peak memory of reading a long access log, up to `recording.calls`.

    python benchmarks/access_log.py FORMAT [LINES]

FORMAT is combined, csv, w3c, envoy, json or caddy. LINES is 5 million by default. The CPU time of
`critical_path` is measured afterwards.
"""

import math
import resource
import sys
import time
from datetime import UTC, datetime, timedelta
from pathlib import Path
from tempfile import TemporaryDirectory

from foundation_lab import analytics, formats
from foundation_lab.formats.large import importing

AGENT = "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/120.0"
PER_SECOND = 500
FORMATS = {
    "combined": (
        "",
        "%d/%b/%Y:%H:%M:%S +0100",
        '192.0.2.7 - - [NOW] "GET {path}?page=2 HTTP/1.1" {status} 612 "-" "{agent}" 0.{ms:03}',
    ),
    "csv": (
        "timestamp,service,path,status,duration_ms\n",
        "%Y-%m-%dT%H:%M:%S",
        "NOW.{n:03}Z,shop,{path},{status},{ms}.5",
    ),
    "w3c": (
        "#Fields: date time c-ip cs-method cs-uri-stem cs-uri-query s-port sc-status time-taken\n",
        "%Y-%m-%d %H:%M:%S",
        "NOW 192.0.2.7 GET {path} page=2 443 {status} {ms}",
    ),
    "envoy": (
        "",
        "%Y-%m-%dT%H:%M:%S",
        '[NOW.{n:03}Z] "GET {path} HTTP/2" {status} - 0 612 {ms} 1 "-" "{agent}" "NOW{n}" "shop"',
    ),
    "json": (
        "",
        "%Y-%m-%dT%H:%M:%S",
        '{{"ts":"NOW.{n:03}Z","request":{{"uri":"{path}"}},"duration":0.{ms},"status":{status}}}',
    ),
    "caddy": (
        "",
        "%s",
        (
            '{{"level":"info","ts":NOW.{n:03}4567,"logger":"http.log.access","msg":"handled",'
            '"request":{{"remote_ip":"192.0.2.7","remote_port":"46628","client_ip":"192.0.2.7",'
            '"proto":"HTTP/2.0","method":"GET","host":"shop.example","uri":"{path}?page=2","headers":'
            '{{"User-Agent":["{agent}"],"Accept":["text/html,*/*"],"Accept-Encoding":["gzip, br"],'
            '"Accept-Language":["en-US,en;q=0.5"],"Cookie":["REDACTED"]}},"tls":{{"resumed":false,'
            '"version":772,"proto":"h2"}}}},"bytes_read":0,"user_id":"","duration":0.{ms:03}123456,'
            '"size":612,"status":{status},"resp_headers":{{"Server":["Caddy"],"Vary":["Accept"],'
            '"Content-Type":["text/html; charset=utf-8"]}}}}'
        ),
    ),
}


def write(path: Path, name: str, lines: int) -> None:
    head, clock, line = FORMATS[name]
    one_second = "".join(
        f"{line}\n".format(
            n=n,
            path=f"/api/items/{n}",
            status=200 if n % 50 else 503,
            ms=n * 37 % 1000,
            agent=AGENT,
        )
        for n in range(PER_SECOND)
    )
    with path.open("w") as file:
        file.write(head)
        for second in range(lines // PER_SECOND):
            now = datetime(2026, 3, 2, tzinfo=UTC) + timedelta(seconds=second)
            file.write(one_second.replace("NOW", now.strftime(clock)))


def main(name: str = "combined", lines: str = "5000000") -> None:
    importing.IN_MEMORY = math.inf  # one pass in this process, whose time and memory are measured
    with TemporaryDirectory() as folder:
        path = Path(folder, "access.log")
        write(path, name, int(lines))
        begin = time.process_time()
        calls = formats.read(path).calls
        seconds, size = time.process_time() - begin, path.stat().st_size
    peak = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * 1024
    assert calls["duration"].count() == 50 * (calls["outcome"] == "rejected").sum() == int(lines)
    print(f"{name}: {size / 1e6:.0f} MB, {seconds:.1f} s of CPU, {peak / 1e9:.2f} GB")
    begin = time.process_time()
    analytics.critical_path(calls)
    print(f"critical_path: {time.process_time() - begin:.1f} s of CPU")


if __name__ == "__main__":
    main(*sys.argv[1:])
