"""The verbs of `lab` refuse a wrong keyword, and suggest a similar one or list the valid ones."""

import re
from itertools import count

import pytest

from foundation_lab import Simulation, lab


@pytest.mark.parametrize(
    ("call", "remedy"),
    [
        (lambda: lab.run(abs, untill=5), "did you mean until?"),
        (lambda: lab.run(abs, duration=5), "valid arguments: "),
        (lambda: lab.run(abs, concurrency=4), "pass overrides={'concurrency': value}"),
        (lambda: lab.replay("runs/a", x=1), "pass overrides={'x': value}"),
        (lambda: lab.sweep(abs, seed=3), "did you mean seeds"),
        (lambda: lab.read("access.log", units="ms"), "did you mean unit"),
        (lambda: lab.backtest(None, [], recipient=None), "did you mean recipients?"),
        (lambda: lab.learn("traces", user=3), "did you mean users?"),
        (lambda: lab.check("model", "traces", seed=3), "did you mean seeds?"),
        (lambda: lab.record(warmup=3), "did you mean warm_up?"),
        (lambda: lab.read_rules("rules.yaml", notes=print), "did you mean note?"),
        (lambda: lab.read_alertmanager("routes.yaml", notes=print), "did you mean note?"),
        (lambda: lab.report(None, "report.html", section={}), "did you mean sections?"),
        (lambda: lab.plot(None, height=300), "valid arguments: result, series, column, by, time"),
    ],
    ids=count(),
)
def test_wrong_keyword_is_refused_with_a_remedy(call, remedy):
    with pytest.raises(TypeError, match=re.escape(remedy)):
        call()


def test_plot_of_a_sweep_refuses_a_wrong_keyword_with_an_option_of_sweeps():
    results = lab.sweep(lambda seed, size: seed + size, {"size": [1, 2]}, seeds=2, workers=1)
    with pytest.raises(TypeError, match=r"'logx'; did you mean log_x"):
        lab.plot(results, x="size", logx=True)


def test_type_error_of_a_model_is_not_taken_for_a_wrong_keyword():
    with pytest.raises(TypeError, match="has no len"):
        lab.run(lambda seed: len(seed), until=1)  # noqa: PLW0108


def test_warning_of_a_verb_names_the_line_of_its_caller():
    with pytest.warns(UserWarning, match="without any rules or handlers") as warned:
        lab.feed_events(lab.run(Simulation(), until=1))
    assert warned[0].filename == __file__


@pytest.mark.parametrize(
    ("call", "remedy"),
    [
        (lambda: lab.sweep(abs, concurrency=[1]), "pass vary={'concurrency': values}"),
        (lambda: lab.sweep(abs, concurrency=1), "pass overrides={'concurrency': value}"),
        (lambda: lab.run(abs, speed=5), "did you mean seed? To set a model parameter"),
        (lambda: lab.sensitivity(abs, {"x": (1, 2)}, rate=5), "overrides={'rate': value}"),
        (lambda: lab.gate(abs, at_most={"value": 1}, rate=5), "overrides={'rate': value}"),
    ],
    ids=count(),
)
def test_options_and_parameters_of_the_model_are_told_apart(call, remedy):
    with pytest.raises(TypeError, match=re.escape(remedy)):
        call()
