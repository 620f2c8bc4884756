"""The forecasts of learned models: ranges, the busiest resource, collapses and cautions."""

import json

import pytest
from typer.testing import CliRunner

from foundation_lab import lab
from foundation_lab.cli import app
from foundation_lab.experiments.harness.models.scenario import ScenarioModel
from foundation_lab.experiments.sweep.reruns import repeat
from foundation_lab.scenario.load import load_scenario
from tests.experiments.sweep.display.by_hand import rows_in, slider_panel

API = "{kind: server, workers: 4, endpoints: {get: 1}}"
LEARNED = "{format: 1, workloads: {web: {rate: 2, success: 1}}, in_progress: {api: 2}}"
LOCK = "row: {kind: bulkhead, max_concurrent: 1}"
RATE = "workloads.web.arrivals.rate"


@pytest.fixture
def model(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)  # `compare` saves its runs

    def write(api=API, *, learned=LEARNED, caution=None, more="", call="api", about="A test."):
        if caution is not None:
            learned = f"{learned[:-1]}, cautions: [{{text: Beware of <b>., {caution}}}]}}"
        path = tmp_path / "model.yaml"
        path.write_text(
            f"name: model\ndescription: {about}\nseed: 1\nhorizon: 50\nlearned: {learned}\n"
            f"services: {{api: {api}, {more}}}\n"
            f"workloads: {{web: {{call: [{call}], arrivals: {{kind: constant, rate: 2}}}}}}\n"
            f"variants: {{flood: [{RATE}=8]}}"
        )
        return path

    return write


def swept(path, vary=None, seeds=1, **options):
    return lab.sweep(path, vary, seeds=seeds, workers=0, **options)


def command(*arguments):
    done = CliRunner().invoke(app, [*map(str, arguments), "--workers", "0"])
    assert done.exit_code == 0, done.output
    return done.stdout


# -- Ranges ----------------------------------------------------------------------------------------


@pytest.mark.parametrize("seeds", [1, 3])
@pytest.mark.parametrize("api", [API, f"{{kind: replica_set, replicas: 2, backend: {API}}}"])
def test_the_range_is_that_of_faster_and_slower_own_work(model, api, seeds):
    path = model(api.replace("get: 1", "get: [1, delay: 0.5]"))
    row = swept(path, seeds=seeds).summary("mean").row(0, named=True)
    found = (row["range_low"], row["estimate"], row["range_high"])
    assert found == pytest.approx((1.45, 1.5, 1.6))


def test_a_model_that_missed_its_traces_says_so_and_has_a_wide_range(model):
    path = model(learned=LEARNED[:-1] + ", misfit: {factor: 1.5, text: It misses.}}")
    results = swept(path)
    row = results.summary("mean").row(0, named=True)
    assert (row["range_low"], row["range_high"]) == pytest.approx((0.95 / 1.5, 1.1 * 1.5))
    assert results.cautions[0] == "It misses."
    assert "from 37 % faster to 65 % slower" in " ".join(
        command("compare", path, "--seeds", 2).split()
    )


@pytest.mark.parametrize("run", [lab.run, lab.aggregate])
@pytest.mark.parametrize("given", [str, load_scenario])
def test_a_single_run_repeats_that_the_model_missed_its_traces(model, run, given):
    path = model(learned=LEARNED[:-1] + ", misfit: {factor: 1.5, text: It misses.}}")
    with pytest.warns(UserWarning, match="It misses.") as warned:
        run(given(path), until=1)
    assert [each.filename for each in warned] == [__file__]


@pytest.mark.filterwarnings("default:It misses")
@pytest.mark.parametrize("keep", ["events", "aggregates"])
def test_the_command_run_says_once_that_the_model_missed_its_traces(model, tmp_path, keep):
    path = model(learned=LEARNED[:-1] + ", misfit: {factor: 1.5, text: It misses.}}")
    options = ["--until", "1", "--keep", keep, "--no-report", "--out", str(tmp_path / "run.json")]
    done = CliRunner().invoke(app, ["run", str(path), *options])
    assert [each for each in done.stderr.splitlines() if "misses" in each] == [
        "warning: It misses."
    ]


def test_the_range_widens_near_saturation(model):
    rows = swept(model(), {RATE: [2, 3.9]}).summary("p95")
    relaxed, tight = rows["range_high"] / rows["range_low"]
    assert relaxed == pytest.approx(1.1 / 0.95, rel=0.02)
    assert tight > 3


def test_the_range_includes_the_interval_of_the_seeds(model):
    path = model(API.replace("get: 1", "get: {work: {kind: exponential, mean: 1}}"))
    row = swept(path, seeds=2, until=10).summary("mean").row(0, named=True)
    assert (row["range_low"], row["range_high"]) == (row["low"], row["high"])


def test_a_scenario_that_was_written_by_hand_has_no_range(model):
    results = swept(model(learned="null"))
    assert "range_low" not in results.summary().columns
    assert (results.trust().height, results.cautions) == (0, [])
    assert results.runs[0].finished[0].ends == ()


def test_a_model_of_an_earlier_version_gets_a_range_and_a_caution(model):
    about = "1 service with 1 endpoint, learned from 100 requests in 50 s."
    results = swept(model(learned="null", about=about))
    assert results.summary("mean")["range_high"].item() == pytest.approx(1.1)
    assert "learn the model again" in repr(results)


def test_stored_runs_keep_their_ranges(model, tmp_path):
    first, again = (swept(model(), out=tmp_path / "runs") for _ in range(2))
    assert again.resumed == 1
    assert again.summary().equals(first.summary())
    assert again.trust().equals(first.trust())


# -- The busiest resource and collapses ------------------------------------------------------------


@pytest.mark.parametrize(
    ("keys", "steps", "more", "busiest", "utilisation"),
    [
        ("workers: 4", "1", "", "workers of api", 0.5),
        ("workers: 9, cores: 3", "1", "", "cores of api", 2 / 3),
        ("workers: 9, serial: 0.2", "1", "", "serial work of api", 0.4),
        ("workers: 9, pools: {db: 2}", "[1, {hold: db, steps: 0.6}]", "", "api:db", 0.6),
        ("workers: 9", "{hold: row, steps: 0.3}", LOCK, "row", 0.6),
        ("workers: 9", "db", "db: {kind: backend, service_time: 0.3, concurrency: 1}", "db", 0.6),
    ],
)
def test_the_busiest_resource_obeys_the_utilisation_law(
    model, *, keys, steps, more, busiest, utilisation
):
    path = model(f"{{kind: server, {keys}, endpoints: {{get: {steps}}}}}", more=more)
    row = swept(path).trust().row(0, named=True)
    assert (row["busiest"], row["utilisation"]) == (busiest, pytest.approx(utilisation, rel=0.05))


def test_a_model_without_limits_has_no_busiest_resource(model):
    (trust,) = swept(model(API.replace("4", "null"))).trusts
    assert (trust.busiest, trust.busiest_text) == (None, "none has a limit")


def test_replicas_are_named_by_their_set(model):
    path = model(f"{{kind: replica_set, replicas: 2, backend: {API}}}")
    busiest, utilisation = swept(path).trust().select("busiest", "utilisation").row(0)
    assert (busiest, utilisation) == ("workers of api", pytest.approx(0.25, rel=0.05))


def test_a_growing_backlog_is_a_collapse(model):
    trust = swept(model(), {RATE: [2, 3.4, 5.5]}).trust()
    assert trust["collapsed"].to_list() == [0, 0, 1]
    relaxed, tight, overloaded = (" ".join(each) for each in trust["cautions"])
    assert not relaxed
    assert tight.startswith("Over 80 % busy: workers of api.")
    assert overloaded.startswith("Saturated: workers of api.")


def test_an_overload_in_which_no_call_is_given_up_names_the_time_limit(model):
    path = model(call="limit, api", more="limit: {kind: timeout, seconds: 99}")
    trust = swept(path, {RATE: [2, 5.5], "services.limit.seconds": [99, 3]}).trust()
    are_named = ["what_if.time_limit" in " ".join(each) for each in trust["cautions"]]
    assert are_named == [False, False, True, False]


def test_a_collapse_at_one_end_of_the_range_is_counted(model):
    path = model(call="limit, api", more="limit: {kind: timeout, seconds: 1.05}")
    assert swept(path, seeds=2).trust()["collapsed"].item() == pytest.approx(1 / 3)


@pytest.mark.parametrize(("observed", "collapsed"), [(0.5, 0), (1, 1)])
def test_failures_that_the_traces_had_are_not_a_collapse(model, observed, collapsed):
    path = model(
        API.replace("workers", "error_rate: 0.5, workers"),
        learned=LEARNED.replace("success: 1", f"success: {observed}"),
    )
    assert swept(path, until=200).trust()["collapsed"].item() == collapsed


def test_requests_in_progress_at_the_end_of_a_short_run_are_not_a_collapse(model):
    path = model(API.replace("4", "null"))
    assert swept(path, {RATE: [50]}, until=3).trust()["collapsed"].item() == 0


# -- Cautions --------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("caution", "vary", "applies"),
    [
        ("when: always", {RATE: [2, 3]}, [True, True]),
        ("when: busier, service: api", {RATE: [1, 2, 3]}, [False, False, True]),
        ("when: busier", {"services.api.endpoints.get": [1, 1.5]}, [False, True]),
        ("when: abandoned", {"services.limit.seconds": [9, 0.5]}, [False, True]),
        ("unless: services.api.workers", {"services.api.workers": [None, 4]}, [True, False]),
    ],
)
def test_a_caution_is_repeated_where_it_applies(model, caution, vary, applies):
    path = model(caution=caution, call="limit, api", more="limit: {kind: timeout, seconds: 9}")
    cautions = swept(path, vary).trust()["cautions"].to_list()
    assert ["Beware of <b>." in each for each in cautions] == applies


def test_load_far_beyond_the_traces_gets_a_caution(model):
    (caution,) = swept(model(API.replace("4", "null")), {RATE: [2, 3, 4]}).cautions
    assert caution.startswith("With rate=4: Services have far more requests in progress")


def test_the_page_has_ranges_resources_collapses_and_cautions(model):
    page = swept(model(caution="when: busier"), variants=True).view("mean")._repr_html_()
    for text in (
        ">950 ms to 1.1 s<",
        "workers of api, 49 %",
        ">100 % (3 of 3 runs)<",
        "With flood: Beware of &lt;b&gt;.",
    ):
        assert text in page


def test_the_sliders_have_the_range(model):
    view = swept(model(), {RATE: [2, 1]}).view("mean")
    setting = slider_panel(view).select(".setting")[1]
    assert "resource: workers of api, 49 %" in setting.text
    assert rows_in(setting)[0][2] == "950 ms to 1.1 s"


@pytest.mark.parametrize(("limit", "is_close"), [(1.05, True), (1.2, False)])
def test_a_gate_says_if_it_passes_only_without_the_error_of_the_model(model, limit, is_close):
    verdicts = lab.gate(model(), seeds=1, at_most={"mean": limit}, keep="aggregates", workers=0)
    assert verdicts
    assert ("With the slower services, 1 run would not pass." in str(verdicts)) == is_close


def test_the_final_success_on_the_page_has_a_range(model):
    path = model(call="limit, api", more="limit: {kind: timeout, seconds: 1.05}")
    view = swept(path, {RATE: [1, 1.01]}, keep="events").view()
    ranges = [row[2] for row in rows_in(slider_panel(view).select_one(".setting"))]
    assert ranges.count("0 to 100 %") == 2  # at the end, and in the whole run


@pytest.mark.parametrize("seeds", [1, 2])
def test_compare_prints_them_too(model, seeds, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    path = model(caution="when: busier")
    printed = command("compare", path, "--seeds", seeds)
    for text in (
        "950 ms to 1.1 s",
        "workers of api, 49 %",
        "100 % (",
        "With flood: Beware of <b>.",
    ):
        assert text in printed
    data = json.loads(command("compare", path, "--seeds", seeds, "--json"))
    assert [each["collapsed"] for each in data["trust"]] == [0, 1]
    assert {"range_low", "range_high"} <= data["summary"][0].keys()


# -- Searches --------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("last", "value", "ends", "text"),
    [
        (23, 20, (19, 22), "is 19 to 22."),
        (21, 20, (19, None), "is 19 to beyond the last value."),
        (18, None, (None, None), "No value meets the limits"),
    ],
)
def test_find_answers_with_a_range(model, last, value, ends, text):
    found = lab.find(
        model(),
        "services.api.workers",
        range(17, last + 1),
        at_most={"max": 1.1001},
        overrides=[f"{RATE}=19.9"],
        until=6,
        workers=0,
    )
    assert (found.value, found.range) == (value, ends)
    assert text in repr(found)
    assert "the busiest resource is: workers of api" in repr(found)


def test_the_command_find_prints_the_range(model, tmp_path):
    path = model(caution="when: always")
    arguments = ("find", path, "services.api.workers=1..4", "--at-most", "p50=1.2", "--until", "9")
    printed = command(*arguments, "--out", tmp_path / "runs")
    for text in ("services.api.workers is 2 to 3.", "950 ms to 1.1 s", "Caution: Beware of <b>."):
        assert text in printed
    assert json.loads(command(*arguments, "--out", tmp_path / "runs", "--json"))["range"] == [2, 3]


# -- Replicas --------------------------------------------------------------------------------------

REPLICAS = "services.api.replicas"
UNLIMITED = API.replace("4", "null")


def cautions_on_replicas(path, vary, *overrides):
    cautions = swept(path, vary, until=2, overrides=overrides).cautions
    return " ".join(each for each in cautions if "replicas" in each)


@pytest.mark.parametrize("limit", ["workers=4", "cores=4", "serial=0.1"])
def test_replicas_without_a_limit_get_a_caution_if_their_number_is_varied(model, limit):
    path, vary = model(UNLIMITED), {REPLICAS: [1, 2]}
    assert "cannot say how many replicas api needs" in cautions_on_replicas(path, vary)
    assert not cautions_on_replicas(path, vary, f"services.api.{limit}")
    assert not cautions_on_replicas(path, {RATE: [1, 2]}, f"{REPLICAS}=2")


def test_replicas_of_a_backend_get_no_caution(model):
    path = model("{kind: backend, service_time: 1}")
    assert not cautions_on_replicas(path, {REPLICAS: [1, 2]})


def test_pool_that_replicas_share_gets_a_caution_but_a_lock_does_not(model):
    api = API.replace("get: 1", "get: {hold: sql, steps: [1]}")
    path, vary = model(api, more="sql: {kind: connection_manager, size: 3}"), {REPLICAS: [1, 2]}
    assert "set services.sql.per_replica=true" in cautions_on_replicas(path, vary)
    assert "share sql" in cautions_on_replicas(path, {RATE: [1, 2]}, f"{REPLICAS}=2")
    assert not cautions_on_replicas(path, {RATE: [1, 2]}, f"{REPLICAS}=1")
    assert not cautions_on_replicas(path, vary, "services.api.pools={sql: 3}")
    assert not cautions_on_replicas(path, vary, "services.sql.size=1")


@pytest.mark.parametrize(("api", "remains"), [(API, False), (UNLIMITED, True)])
def test_entered_value_resolves_a_caution_also_with_replicas(model, api, remains):
    path = model(api, caution="unless: services.api.workers")
    cautions = swept(path, until=2, overrides=[f"{REPLICAS}=2"]).cautions
    assert any("Beware" in each for each in cautions) == remains


def test_analyses_read_the_run_between_the_ends_of_the_range(model, monkeypatch):
    results = swept(model(), keep="events")
    monkeypatch.delattr(ScenarioModel, "run")
    assert repeat(results, lambda run: run.digest).every == results.frame["digest"].to_list()
