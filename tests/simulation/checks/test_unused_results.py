"""A call is suspected only if nothing could start the generator that it returns."""

import textwrap

import pytest

from foundation_lab.simulation.checks.unused_results import call_sites

UNUSED = [
    "db.request()",
    "db.request(key=1 if flag else 2)",
    "db.request(*flag, **flag)",
    "db.request(\n    key=db.key(),\n)",
    "(db\n    .request())",
    "db[0].request()",
    "super().request()",
    "request(lambda: 1)",
    "row = db.request()",
    "return db.request() and flag",
    "yield from (db.request() and db.other())",
    "yield 1\nreturn db.request()",
    "row = db.request()\nflag.emit('shop.read', row=row)",
    "row = db.request()\nif row is None:\n    yield 1",
    "row = db.request()\nif row == 'ok':\n    print(row)",
    "if not db.request():\n    yield 1",
    "for each in db:\n    each.request()",
    "try:\n    db.request()\nexcept OSError:\n    pass",
    "votes = []\nfor each in db:\n    votes.append(each.request())\nreturn len(votes) > 2",
]
USED = [
    "yield from db.request()",
    "return db.request()",
    "flag.process(db.request())",
    "flag.process(db.request(), name='a')",
    "db.request().close()",
    "db.kept = db.request()",
    "db.request[0]()",
    "call = db.request()\nif flag:\n    yield from call",
    "call = db.request(); flag(db, call)",
    "call = db.request()\nother = call\nyield from other",
    "call = db.request()\nflag(lambda: call)",
    "call = db.request()\nflag(**locals())",
    "yield from (db.request() or ())",
    "return flag and db.request()",
    "call = db.request()\nyield from (call and call)",
    "if call := db.request():\n    yield from call",
    "flag.append(db.request())",
    "flag.calls.append(db.request())",
    "calls = flag.calls\ncalls.append(db.request())",
    "calls = flag or []\ncalls.append(db.request())",
    "calls = flag if flag else []\ncalls.append(db.request())",
    "calls = db.calls = []\ncalls.append(db.request())",
    "calls = []\ncalls.append(db.request())\nyield from flag.quorum(1, calls)",
    "first, second = db.request(), db.request()\nyield from first\nyield from second",
    "match db.request():\n    case call:\n        yield from call",
    "for row in db.request():\n    pass",
]


@pytest.mark.parametrize("body", UNUSED + USED)
def test_call_is_suspected_only_if_its_result_is_unused(body: str) -> None:
    source = f"def page(db, flag):\n{textwrap.indent(body, '    ')}"
    code = compile(source, "page.py", "exec").co_consts[0]
    assert ("request" in [site.name for site in call_sites(code).unused]) == (body in UNUSED)


def test_call_that_a_process_returns_is_suspected_but_not_lost() -> None:
    def page(db):
        yield 1
        return db.request()

    sites = call_sites(page.__code__)
    assert ([site.text for site in sites.unused], sites.lost) == (["db.request"], ())
