"""Connections of `sqlite3` wait for locks in virtual time, and belong to one virtual thread."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import sqlite3
import time
from contextlib import ExitStack, closing, nullcontext

import pytest

from foundation_lab import Simulation
from foundation_lab.testing import virtual_time
from tests.virtual_runtime.blocks import in_a_thread, started


@pytest.fixture
def connect(virtual, tmp_path):
    """A function that connects to one file, which has the table ``stock``."""

    def connect(*arguments, **options):
        database = sqlite3.connect(tmp_path / "shop.db", *arguments, **options)
        database.execute("PRAGMA synchronous = OFF")
        return connections.enter_context(closing(database))

    with ExitStack() as connections:
        connect().execute("CREATE TABLE stock (item)")
        yield connect


def lock_for(seconds, database, statements=("BEGIN EXCLUSIVE",)):
    """Begin a transaction now, which another thread ends later."""
    for statement in statements:
        database.execute(statement).fetchall()
    started(lambda: (time.sleep(seconds), database.rollback()))


def items(database):
    return [item for (item,) in database.execute("SELECT item FROM stock")]


WRITES = {
    "execute": lambda one: one.execute("INSERT INTO stock VALUES (?), (?)", (1, 2)),
    "executemany": lambda one: one.executemany("INSERT INTO stock VALUES (?)", iter([[1], [2]])),
    "executescript": lambda one: one.executescript("INSERT INTO stock VALUES (1), (2);"),
}


@pytest.mark.parametrize("write", WRITES)
@pytest.mark.parametrize("has_cursor", [False, True])
def test_write_is_tried_every_10_ms_until_the_lock_is_free(virtual, connect, write, has_cursor):
    database = connect()
    lock_for(0.025, connect(check_same_thread=False))
    WRITES[write](database.cursor() if has_cursor else database)
    assert (items(database), virtual.now) == ([1, 2], pytest.approx(0.03))


def commit_by_leaving(database):
    with database:
        pass


@pytest.mark.parametrize("commit", [lambda database: database.commit(), commit_by_leaving])
def test_commit_waits_for_a_reader(virtual, connect, commit):
    database = connect()
    lock_for(0.025, connect(check_same_thread=False), ["BEGIN", "SELECT * FROM stock"])
    database.execute("INSERT INTO stock VALUES (1)")
    commit(database)
    assert (items(connect()), virtual.now) == ([1], pytest.approx(0.03))


def test_block_whose_commit_times_out_is_rolled_back(virtual, connect):
    database = connect(timeout=0.02)
    connect().executescript("BEGIN; SELECT * FROM stock")
    with pytest.raises(sqlite3.OperationalError, match="locked"), database:
        database.execute("INSERT INTO stock VALUES (1)")
    assert (items(database), virtual.now) == ([], pytest.approx(0.02))


def test_block_that_raises_is_rolled_back(connect):
    database = connect()
    database.execute("INSERT INTO stock VALUES (1)")
    with pytest.raises(KeyError), database:
        raise KeyError
    assert items(database) == []


def test_script_that_waits_halfway_runs_each_statement_once(virtual, connect):
    database = connect()
    lock_for(0.025, connect(check_same_thread=False), ["BEGIN IMMEDIATE"])
    database.executescript("""
        CREATE TEMP TABLE own (item); INSERT INTO own VALUES ('a;b');
        INSERT INTO stock SELECT item FROM own
    """)
    assert (items(connect()), virtual.now) == (["a;b"], pytest.approx(0.03))


SCRIPTS = [
    "",
    "INSERT INTO t VALUES (2);; -- the end; really",
    "BEGIN; INSERT INTO t VALUES (2); ROLLBACK; BEGIN; INSERT INTO t VALUES (3);",
    "INSERT INTO t VALUES (2); INSERT INTO missing VALUES (3); INSERT INTO t VALUES (4);",
    "/* ; */ SELECT * FROM t; INSERT INTO t VALUES (2) RETURNING *; SELECT 1",
    "CREATE TRIGGER g AFTER DELETE ON t BEGIN INSERT INTO t VALUES (';'); END; DELETE FROM t;",
    "INSERT INTO t VALUES (2); SELECT 'open;",
    "INSERT INTO t VALUES (2); SELECT '\0';",
    "BEGIN; CREATE TABLE [a'] (`b'`, \"c'\"); /* ' */ -- '\nINSERT INTO t VALUES ('it''s;'); END; ",
    b"SELECT 1",
]


@pytest.mark.parametrize("script", SCRIPTS)
@pytest.mark.parametrize("level", ["IMMEDIATE", None])
def test_script_has_the_same_effect_as_in_real_time(script, level):
    def effect():
        with closing(sqlite3.connect(":memory:", isolation_level=level)) as database:
            database.execute("CREATE TABLE t (a)")
            database.execute("INSERT INTO t VALUES (1)")
            try:
                result = database.executescript(script).fetchall()
            except (sqlite3.Error, TypeError, ValueError) as error:
                result = type(error), str(error)
            is_open = database.in_transaction
            database.rollback()
            rows = database.execute("SELECT * FROM t").fetchall()
            return result, is_open, rows, database.isolation_level

    real = effect()
    with virtual_time(Simulation()):
        assert effect() == real


@pytest.mark.parametrize(
    ("options", "pragma", "seconds"),
    [
        ({}, "", 5),
        ({"timeout": 0.025}, "", 0.025),
        ({"timeout": 0}, "", 0),
        ({}, "PRAGMA busy_timeout = 250", 0.25),
        ({}, " pragma busy_timeout(30) ; ", 0.03),
        ({}, "PRAGMA busy_timeout=-1", 0),
    ],
)
def test_wait_for_a_lock_ends_at_the_timeout(virtual, connect, options, pragma, seconds):
    database = connect(**options)
    database.execute(pragma)
    assert database.execute("PRAGMA busy_timeout").fetchall() == [(seconds * 1000,)]
    assert sqlite3.Cursor(database).execute("PRAGMA busy_timeout").fetchall() == [(0,)]
    connect().execute("BEGIN EXCLUSIVE")
    with pytest.raises(sqlite3.OperationalError, match="database is locked"):
        items(database)
    assert virtual.now == pytest.approx(seconds)


def test_script_may_set_the_timeout(connect):
    database = connect()
    database.executescript("SELECT 1; PRAGMA busy_timeout = 30;")
    assert database.execute("PRAGMA busy_timeout").fetchall() == [(30,)]


def test_other_errors_are_raised_at_once(virtual, connect):
    with pytest.raises(sqlite3.OperationalError, match="no such table"):
        connect().execute("SELECT * FROM missing")
    assert virtual.now == 0


def test_options_may_be_given_by_position(connect):
    database = connect(2, 0, None, False)  # noqa: FBT003  (what is tested)
    timeout = in_a_thread(lambda: database.execute("PRAGMA busy_timeout").fetchone())
    assert (timeout, database.isolation_level) == ((2000,), None)


def test_own_classes_of_connections_and_cursors_are_kept(connect):
    class Connection(sqlite3.Connection):
        pass

    class Cursor(sqlite3.Cursor):
        pass

    assert type(connect(factory=Connection)) is Connection
    assert type(connect().cursor(Cursor)) is Cursor


USES = {
    "cursor": lambda database, _: database.cursor(),
    "execute": lambda database, _: database.execute("SELECT 1"),
    "commit": lambda database, _: database.commit(),
    "rollback": lambda database, _: database.rollback(),
    "close": lambda database, _: database.close(),
    "exit": lambda database, _: database.__exit__(None, None, None),
    "backup": lambda database, _: database.backup(database),
    "create_function": lambda database, _: database.create_function("f", 0, int),
    "create_aggregate": lambda database, _: database.create_aggregate("f", 0, int),
    "cursor.execute": lambda _, cursor: cursor.execute("SELECT 1"),
    "cursor.executemany": lambda _, cursor: cursor.executemany("SELECT 1", []),
    "cursor.executescript": lambda _, cursor: cursor.executescript(""),
    "cursor.next": lambda _, cursor: next(cursor),
    "cursor.close": lambda _, cursor: cursor.close(),
    "cursor.fetchall": lambda _, cursor: cursor.fetchall(),
    "cursor.fetchmany": lambda _, cursor: cursor.fetchmany(),
    "cursor.fetchone": lambda _, cursor: cursor.fetchone(),
}


@pytest.mark.parametrize("is_virtual", [False, True], ids=["real", "virtual"])
def test_other_threads_are_refused_as_in_real_time(is_virtual):
    def is_refused(use):
        try:
            in_a_thread(use, database, cursor)
        except sqlite3.ProgrammingError as error:
            return "in that same thread" in str(error)
        return False

    with (
        virtual_time(Simulation()) if is_virtual else nullcontext(),
        closing(sqlite3.dbapi2.connect(":memory:")) as database,
    ):
        cursor = database.execute("SELECT 1")
        assert [name for name, use in USES.items() if not is_refused(use)] == []
        assert database.execute("SELECT 2").fetchall() == [(2,)]


def test_virtual_time_works_in_a_python_without_sqlite(monkeypatch):
    real = sqlite3.connect
    target = "foundation_lab.virtual_runtime.virtual_time.find_spec"
    monkeypatch.setattr(target, lambda name: None if name == "_sqlite3" else name)
    with virtual_time(Simulation()):
        assert sqlite3.connect is real
