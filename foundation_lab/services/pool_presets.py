"""Presets for `ConnectionManager` with the defaults of other connection pools.

``ConnectionManager(sim, "db", **hikaricp())`` is a pool with HikariCP's defaults. The presets do
not set the time to open or check a connection, which depends on the database. Add it yourself:
``ConnectionManager(sim, "db", **(hikaricp() | {"connect_time": 0.05}))`` takes 50 ms to open one.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from foundation_lab.units.quantities import PositiveSeconds


def hikaricp(maximum_pool_size: int = 10, minimum_idle: int | None = None) -> dict[str, Any]:
    """Return the defaults of HikariCP 7.

    - The pool opens ten connections in the background.
    - A checkout waits up to 30 s, and validates the connection if it has been idle for more than
      500 ms. A validation fails after 5 s without a response.
    - When a connection is found dead, only that connection is replaced.
    - Connections are closed after a lifetime of 30 minutes, which is shortened at random by up to a
      quarter.
    - Connections idle for more than 10 minutes are closed within 30 s, if more than `minimum_idle`
      are idle.
    - Idle connections are checked every two minutes; this interval is shortened at random by up to
      a fifth.

    Source: ``HikariConfig.java``, ``HikariPool.java`` and ``CHANGES`` of HikariCP 7. Releases
    before 6.1 shorten lifetimes by up to a fortieth (``lifetime_variance`` 0.025), and releases
    before 6.2.1 have no keepalive checks (``keepalive_time`` ``None``).

    HikariCP prefers the connection that the thread used last, then the idle connection that was
    opened first, whereas this pool uses the connection that was returned last.

    Args:
        maximum_pool_size: Maximum number of connections.
        minimum_idle: Number of idle connections to maintain. Defaults to `maximum_pool_size`.

    Examples:
        >>> from foundation_lab import ConnectionManager, Simulation, pool_presets
        >>> sim = Simulation(seed=1)
        >>> pool = ConnectionManager(sim, "db", **pool_presets.hikaricp(maximum_pool_size=4))
        >>> sim.run(until=1)
        >>> pool.idle
        4
    """
    return {
        "size": maximum_pool_size,
        "min_idle": minimum_idle,
        "opened_by": "pool",
        "order": "lifo",
        "checkout_timeout": 30.0,
        "validation": True,
        "validation_timeout": 5.0,
        "alive_bypass": 0.5,
        "max_lifetime": 1800.0,
        "lifetime_variance": 0.25,
        "idle_timeout": 600.0,
        "housekeeping_period": 30.0,
        "keepalive_time": 120.0,
    }


def sqlalchemy_queue_pool(
    pool_size: int = 5,
    max_overflow: int = 10,
    *,
    recycle: PositiveSeconds | None = None,
    pre_ping: bool = False,
    use_lifo: bool = False,
) -> dict[str, Any]:
    """Return the defaults of SQLAlchemy's ``QueuePool``, version 2.

    - The pool starts without connections. Callers open up to five that are kept, and ten more that
      are closed when they are returned.
    - A checkout waits up to 30 s.
    - Connections are neither checked nor recycled by default.
    - When a connection is found dead, all older connections are replaced.

    Source: ``pool/impl.py`` and ``pool/base.py`` of SQLAlchemy 2.0. Unlike in SQLAlchemy, unlimited
    pools are not supported (``pool_size=0`` or ``max_overflow=-1``), and resetting a returned
    connection takes no time.

    Args:
        pool_size: Number of connections to keep open.
        max_overflow: Number of additional connections that may be opened while all are in use.
        recycle: Age in seconds after which a connection is replaced before its next use, or
            ``None`` to disable recycling.
        pre_ping: Whether a connection is checked at each checkout except its first.
        use_lifo: Whether the connection returned last is used first.

    Examples:
        >>> from foundation_lab import ConnectionManager, Simulation, pool_presets
        >>> sim = Simulation(seed=1)
        >>> pool = ConnectionManager(sim, "db", **pool_presets.sqlalchemy_queue_pool())
        >>> pool.open, pool.free
        (0, 15)
    """
    return {
        "size": pool_size,
        "max_overflow": max_overflow,
        "min_idle": 0,
        "opened_by": "caller",
        "order": "lifo" if use_lifo else "fifo",
        "checkout_timeout": 30.0,
        "validation": pre_ping,
        "invalidate_all": True,
        "recycle": recycle,
    }
