"""The explanation of a history's violation opens with the operations that cannot be ordered."""

import html

import pytest

from foundation_lab import Crash, Latency, Pause, Simulation, lab, testing
from tests.experiments.explain.histories import CRASH, lost_write, run_of, service
from tests.experiments.explain.models import charged_twice, quiet_run


def labels_of(figure):
    return {html.unescape(each.text): each for each in figure.layout.annotations}


def test_it_says_what_was_seen_and_what_was_possible():
    explanation = lab.explain(lost_write())

    assert explanation.operations.rows() == [
        ("ann", "a", "put", "'x'", None, "ok", 1, pytest.approx(1.02), None),
        ("bo", "a", "get", None, "None", "ok", 2, pytest.approx(2.02), ["'x'"]),
    ]
    assert explanation.headline.endswith(
        "`bo`'s get of `a` returned `None`, but only `'x'` was possible."
    )
    assert explanation.faults == [CRASH]
    text = str(explanation)
    assert text.index("get → None") < text.index("Steps")


def test_it_counts_the_earlier_operations_on_the_key():
    ann = [(0.2, "a", "put", "v"), (0.4, "b", "put", "w"), (1, "a", "put", "x")]
    text = str(lab.explain(run_of("register", CRASH, ann=ann, bo=[(2, "a", "get", None)])))
    assert "1 earlier operation " in text


def test_the_steps_word_events_as_operations():
    steps = lab.explain(lost_write()).frame.select("agent", "event", "detail").rows()

    assert ("ann", "begins", "put(a, 'x')") in steps
    assert ("bo", "returns", "get(a) → None") in steps
    assert not any("operation_id" in detail for *_, detail in steps)


def test_a_saved_run_needs_no_model(tmp_path):
    path = lost_write().save(tmp_path / "run")
    saved, live = lab.explain(path), lab.explain(lost_write())

    assert saved.operations.equals(live.operations)
    assert saved.headline == live.headline
    assert {"ann", "bo", "server"} == set(saved.frame["agent"])


def test_another_rule_has_no_operations():
    operations = lab.explain(charged_twice()).operations
    assert operations.is_empty()
    assert operations.schema == lab.explain(lost_write()).operations.schema


def test_the_plot_has_the_intervals_in_their_order_above_the_steps():
    figure = lab.explain(lost_write()).plot()
    labels = labels_of(figure)
    put, crash, get = (
        labels[text] for text in ("put('x')", "server: crash for 100 ms", "× get → None")
    )

    assert put.x < crash.x < get.x
    assert len({put.y, crash.y, get.y}) == 3
    assert put.yref != labels["begins get(a)"].yref


def test_an_unknown_outcome_is_open_ended_and_shows_where_a_possible_result_comes_from():
    pause = Pause(service="server", start=1.7, duration=0.25)
    plans = {"ann": [(1, "a", "put", "x")], "cy": [(1.45, "a", "put", "y")]}
    crash = Crash(service="server", start=1.455, duration=0.1)
    explanation = lab.explain(run_of("register", crash, pause, **plans, bo=[(2, "a", "get", None)]))
    figure = explanation.plot()
    (bar,) = (each for each in figure.data if each.type == "bar" and "any time" in each.name)

    assert explanation.operations["possible"][-1].to_list() == ["'x'", "'y'"]
    assert explanation.operations.filter(outcome="unknown")["argument"].to_list() == ["'y'"]
    assert bar.base[0] + bar.x[0] == figure.layout.xaxis.range[1]


@pytest.mark.parametrize(
    ("specification", "first", "second", "ending"),
    [
        ("queue", ("enqueue", 7), ("dequeue", None), "returned `None`, but only `7` was possible."),
        ("lock", ("acquire", "ann"), ("acquire", "bo"), "`True`, but only `False` was possible."),
    ],
)
def test_other_specifications(specification, first, second, ending):
    run = run_of(specification, CRASH, ann=[(1, "k", *first)], bo=[(2, "k", *second)])
    explanation = lab.explain(run)

    assert explanation.operations["operation"].to_list() == [first[0], second[0]]
    assert explanation.headline.endswith(ending)


def test_a_result_that_nobody_wrote_comes_with_the_write_that_was_possible():
    def model(seed=1):
        history = testing.History(sim := Simulation(seed))
        for value in (1, 2, 2):
            with history.op("a", "put", value):
                pass
        with history.op("a", "get") as op:
            op.result = 7
        return sim

    operations = lab.explain(quiet_run(model)).operations
    assert operations.select("argument", "result").rows() == [("2", None), (None, "7")]


def test_without_messages_a_stale_result_comes_with_the_slow_read_that_cached_it():
    def model(seed=1):
        history, rows, cache = testing.History(sim := Simulation(seed)), {}, {}

        def put(value):
            yield value
            with history.op("a", "put", value):
                cache.clear()
                yield 0.2
                rows["a"] = value

        def get(time):
            yield time
            with history.op("a", "get") as op:
                op.result = cache.get("a") or rows["a"]
                if not cache:
                    yield 0.05
                    cache["a"] = op.result

        for call in (put(1), put(2), *map(get, (1.5, 2.1, 2.18, 3))):
            sim.process(call)
        return sim

    assert lab.explain(quiet_run(model, until=4)).operations["start"].to_list() == [1, 2, 2.1, 3]


def test_the_report_of_the_run_has_the_operations(tmp_path):
    text = lab.report(lost_write(), tmp_path / "run.md").read_text("utf-8")
    assert "get → None" in text.partition("cannot be ordered")[2]


def test_no_output_shows_a_secret_argument_of_the_model():
    plans = {"ann": [(1, "a", "put", "x")], "bo": [(2, "a", "get", None)]}
    explanation = lab.explain(run_of("register", CRASH, secret="correcthorse", **plans))
    frame = explanation.operations

    assert frame.height == 2
    for text in (str(explanation), explanation.plot().to_json(), frame.write_json()):
        assert "correcthorse" not in text


def test_an_undecided_history_has_no_steps_to_blame():
    plans = {name: [(1, "a", "put", name)] for name in ("ann", "cy")}
    plans["bo"] = [(2, "a", "get", None)]
    late = Latency(service="server -> ann", delay=0.1, start=0.5, duration=1)
    explanation = lab.explain(quiet_run(service, late, overrides={"plans": plans, "budget": 1}))

    assert "undecided" in explanation.headline
    assert (explanation.faults, explanation.frame.height) == (None, 0)


def test_the_listing_of_faults_runs_as_it_is_pasted():
    lines = str(lab.explain(lost_write())).splitlines()
    start = next(at for at, line in enumerate(lines) if line.startswith("from foundation_lab"))
    names = {}
    exec("\n".join(lines[start : lines.index("]") + 1]), names)
    assert names["faults"] == [CRASH]
