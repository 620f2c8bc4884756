"""Apply `with_agents` to staged rows. It needs whole traces, so the rows are grouped by trace."""

from __future__ import annotations

from collections import defaultdict
from pathlib import Path

import polars as pl

from foundation_lab.formats.agents.services import with_agents
from foundation_lab.formats.assembly import ordering
from foundation_lab.formats.large import slices
from foundation_lab.formats.large.staging import Staged, written
from foundation_lab.output.scratch import disk_named
from foundation_lab.recording.storage.parts import scan


def restaged(staged: list[Staged], folder: Path) -> tuple[list[Staged], int]:
    """Return the rows with their agents, and the number of repeated spans that were left out.

    The new files are written to a new folder. Without agents, nothing is read or written.
    """
    if not any(each.has_agents for each in staged):
        return staged, 0
    folder.mkdir()
    count = sum(each.rows for each in staged) // slices.ROWS + 1
    groups: dict[int, list[Path]] = defaultdict(list)
    result, repeated = [], 0
    for number, each in enumerate(staged):
        rows = scan(each.path).collect()
        if "span" not in rows or "correlation_id" not in rows:
            result.append(each)
            continue
        trace = pl.col("correlation_id").str.strip_chars_start("0").hash()
        for (group,), own in rows.group_by((trace % count).alias("group")):
            groups[group].append(path := folder / f"{group}-{number}.parquet")
            with disk_named(path):
                own.write_parquet(path, compression="lz4")
        each.path.unlink()
    for group, paths in sorted(groups.items()):
        found = ordering.joined([scan(path).collect() for path in paths])
        rows = ordering.distinct(found)
        repeated += len(found) - len(rows)
        result.append(written(with_agents(rows), folder / f"{group}.parquet"))
        for path in paths:
            path.unlink()
    return result, repeated
