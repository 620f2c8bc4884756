"""The hooks of common libraries can emit an application's events and spans."""

from contextlib import suppress

import pytest

from foundation_lab import lab, telemetry


def test_tenacity_reports_each_retry():
    tenacity = pytest.importorskip("tenacity")

    def before_sleep(state):
        telemetry.emit("payments.retry", attempt=state.attempt_number)

    @tenacity.retry(stop=tenacity.stop_after_attempt(3), before_sleep=before_sleep)
    def charge():
        raise ConnectionError

    with lab.record() as runs, pytest.raises(tenacity.RetryError):
        charge()
    assert runs[0].frame("payments.retry")["attempt"].to_list() == [1, 2]


def test_pybreaker_reports_a_change_of_state():
    pybreaker = pytest.importorskip("pybreaker")

    class Listener(pybreaker.CircuitBreakerListener):
        def state_change(self, cb, old_state, new_state):
            telemetry.emit("breaker.changed", breaker=cb.name, to=new_state.name)

    breaker = pybreaker.CircuitBreaker(name="payments", fail_max=1, listeners=[Listener()])
    with lab.record() as runs, pytest.raises(pybreaker.CircuitBreakerError):
        breaker.call(lambda: 1 / 0)
    assert runs[0].frame("breaker.changed", ["breaker", "to"]).rows() == [("payments", "open")]


def test_sqlalchemy_statements_become_spans():
    sqlalchemy = pytest.importorskip("sqlalchemy")
    engine = sqlalchemy.create_engine("sqlite://")

    @sqlalchemy.event.listens_for(engine, "do_execute")
    def execute(cursor, statement, parameters, context):
        with telemetry.span("db.query"):
            engine.dialect.do_execute(cursor, statement, parameters, context)
        return True  # tells SQLAlchemy not to execute it again

    with lab.record() as runs, engine.connect() as connection:
        for statement in ("select 1", "select * from missing"):
            with suppress(sqlalchemy.exc.OperationalError):
                connection.exec_driver_sql(statement)
    engine.dispose()
    assert runs[0].work("db.query")["outcome"].to_list() == ["ok", "error"]


def test_synchronous_starlette_endpoint_is_recorded():
    pytest.importorskip("starlette")
    from starlette.applications import Starlette
    from starlette.responses import Response
    from starlette.routing import Route
    from starlette.testclient import TestClient

    def checkout(request):
        with telemetry.span("shop.checkout"), telemetry.span("db.query"):
            return Response()

    with lab.record() as runs, TestClient(Starlette(routes=[Route("/", checkout)])) as client:
        client.get("/")
    stages = lab.breakdown(runs[0], stream="shop.checkout").frame["stage"]
    assert sorted(stages) == ["db.query", "shop.checkout"]
