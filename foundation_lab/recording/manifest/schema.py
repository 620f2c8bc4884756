"""The schema of a recording: format version, columns and manifest."""

from __future__ import annotations

import ast
import re
from contextlib import suppress
from copy import deepcopy
from typing import Any, Final

import msgspec
from msgspec.structs import force_setattr

from foundation_lab.prose import Note
from foundation_lab.recording.manifest.followed_work import Estimate, FollowedWork, LaterWork
from foundation_lab.recording.objectives.declaring import Objective
from foundation_lab.telemetry.call_parts import CallPart
from foundation_lab.telemetry.entity_facts import EntityFacts
from foundation_lab.telemetry.resource_facts import ResourceFacts
from foundation_lab.telemetry.store_facts import StoreFacts
from foundation_lab.units.model_time import TimeUnit

FORMAT_VERSION = 1
"""Incremented when an older version of the package could misread a new recording."""

STAMPS = ("sequence", "time", "node", "process", "correlation_id", "cause")
"""The spine columns at the start of each typed frame, before the event's own fields."""

CHECKPOINT_FORMAT: Final = 2
"""The `format_version` of a folder that is still growing. A finished one has `FORMAT_VERSION`."""

ESCAPED_NAMES_FORMAT: Final = 3
"""The `format_version` of any folder with a file that is not named after its event."""

DECLARED_FORMAT: Final = 3
"""The `format_version` of a recording with `Facts.failures`, which older versions would ignore."""

FAULT_CHANGES_FORMAT: Final = 4
"""The `format_version` of a run with `StoredFaults`, which older versions would replay without."""

FOLLOWED_FORMAT: Final = 5
"""The `format_version` of a run with `Facts.followed`, which older versions would ignore."""

SEQUELS_FORMAT: Final = 6
"""The `format_version` of a run with `FollowedWork.sequels`, which older versions would ignore."""

PASSED_ON_FORMAT: Final = 7
"""The `format_version` of a run whose `Facts.own_failures` clear a service of a failure."""

INCOMPLETE: Final = "incomplete"
"""The status of a checkpoint: the process may have emitted later events, which were not saved."""

SAMPLE: Final = "metric.sample"
"""The name of the events that hold the samples of imported metrics."""


class SentNotification(msgspec.Struct, frozen=True):
    """The outcome of a notification that was sent to a server.

    Attributes:
        notifier: The name of the notifier.
        state: ``firing`` or ``resolved``.
        alerts: The ids of the alerts.
        time: The virtual time of the notification.
        attempts: The number of requests.
        error: Why it was not delivered; ``None`` if it was.
    """

    notifier: str
    state: str
    alerts: tuple[str, ...]
    time: float
    attempts: int
    error: str | None = None


LONGEST_LITERAL: Final = 10_000
"""The most characters of a stored argument: enough for a load profile, and safe to parse."""


class FunctionCall(msgspec.Struct, frozen=True):
    """The call of a model function that made a run. It is a note, and is never executed.

    Attributes:
        name: The name of the function.
        arguments: All its arguments but the seed, as Python text without secrets. Most objects
            appear as their type, such as ``<Client>``. Version 0.4.0 left out the defaults.
        seed: The seed that was asked for, if any.
        until: The end that was asked for, if any, on the model's own clock.
        defaults: The names of the arguments that had their default values.
        literals: The arguments that can be restored, as Python literals; ``None`` in recordings
            of version 0.4.0.
        default_seed: The seed that the function had, if none was asked for.
        time_unit: The unit of that clock, if it was passed along with the function.
    """

    name: str
    arguments: dict[str, str] = {}
    seed: int | None = None
    until: float | None = None
    defaults: tuple[str, ...] = ()
    literals: dict[str, str] | None = None
    default_seed: int | None = None
    time_unit: TimeUnit | None = None

    @property
    def values(self) -> dict[str, Any]:
        """The arguments that can be restored. They are parsed as data, which runs no code."""
        literals = self.literals
        if literals is None:
            literals = {name: text for name, text in self.arguments.items() if "***" not in text}
        values = {}
        for name, text in literals.items():
            with suppress(ValueError, TypeError, SyntaxError, RecursionError, MemoryError):
                if len(text) <= LONGEST_LITERAL:
                    values[name] = ast.literal_eval(text)
        return values

    @property
    def parameters(self) -> dict[str, Any]:
        """All arguments: their `values` where these are known, and otherwise as strings."""
        return {name: text.strip("'") for name, text in self.arguments.items()} | self.values

    @property
    def identifier(self) -> str:
        """The name of the function for a line of code; a lambda has none of its own."""
        return self.name if self.name.isidentifier() else "your_function"

    def __str__(self) -> str:
        arguments = [f"{name}={text}" for name, text in self.arguments.items()]
        note = "; its defaults were not recorded" if self.literals is None else ""
        return f"{self.name}({', '.join(arguments)}){note}"


class Defect(msgspec.Struct, frozen=True):
    """A mistake in the model that was found at the end of its run.

    Attributes:
        kind: ``bug`` for an exception that nothing handled, ``violation`` for a monitor's property
            or a component's invariant, ``unstarted`` for a call or a wait that was skipped, or
            ``undecided`` for a rule whose check ran out of its budget.
        text: What was found, in whole sentences.
        rule: What was broken, in the same words in every run that breaks it: the name of a
            monitor's property, ``An invariant of backend 'db'``, or an exception's type and line.
        time: When a monitor's rule broke, if that is known: at an event, or when one was due.
        events: The sequence numbers of the events of the counterexample.
    """

    kind: str
    text: str
    rule: str = ""
    time: float | None = None
    events: tuple[int, ...] = ()

    def __post_init__(self) -> None:
        """Give a defect without a rule, as up to 0.10.0, the one in its text."""
        if not self.rule:
            pattern = r"(?:The rule '(.*?)'|(An invariant of .*?)) (?:was|is) violated"
            found = re.match(pattern, self.text)
            force_setattr(self, "rule", (found and (found[1] or found[2])) or self.text)

    @property
    def _rule(self) -> str | None:
        """The subject of a violation, such as ``The rule 'a term has one leader'``."""
        if self.text.startswith("The rule '") and self.kind != UNDECIDED:
            return f"The rule '{self.rule}'"
        return self.rule if self.text.startswith("An invariant of ") else None


UNDECIDED: Final = "undecided"
"""The kind of defect that keeps a run from passing, but shows no mistake in the model."""

COUNTEREXAMPLE: Final = " Counterexample: "
"""What separates a violation from its events in `Defect.text`."""


def without_preamble(text: str) -> str:
    """Return a `Defect.text` for a place that has already named the rule and the time.

    >>> without_preamble("The rule 'once' was violated by the event at t=2 s: it came twice.")
    'it came twice.'
    """
    return re.sub(r"^The rule '.*?' was violated(( by the event)? at t=\S+ s)?: ", "", text)


UNAWAITED_TASK: Final = "unawaited_task"
"""The kind of caution on a failed task that the model might have awaited after the run."""


class Caution(msgspec.Struct, frozen=True):
    """A sign that a run is not what its author meant. Unlike a defect, it fails nothing.

    Attributes:
        kind: Such as ``late_fault``, ``real_sleep`` or ``interrupted``.
        text: What was found.
        advice: What to do about it.
    """

    kind: str
    text: str
    advice: str

    @property
    def is_about_a_fault(self) -> bool:
        """Whether a fault went untested."""
        return self.kind.endswith("_fault")

    @property
    def _is_about_coverage(self) -> bool:
        """Whether a part of the model went untested, though the metrics are correct."""
        unused = {"keyless_cache", "unknown_attribute", "unknown_tenant", UNAWAITED_TASK}
        return self.is_about_a_fault or self.kind in unused

    @property
    def _is_about_a_wait(self) -> bool:
        """Whether a wait took no simulated time, so that latencies are too low."""
        return self.kind in {"real_sleep", "unused_timeout"}

    @property
    def note(self) -> Note:
        """The caution as results show it."""
        return Note(self.text, self.advice)


CHECKPOINT: Final = Caution(
    "checkpoint",
    "this recording is incomplete, and lacks any events after its last checkpoint",
    "check whether its process was killed, is still running or could not write to disk",
)

_UNDECLARED: Final = Caution(
    "lost_declaration",
    "aggregates have the recorded outcomes, and ignore `with_failures`",
    "analyse the recording instead",
)


NO_STATUSES: Final = "no column with statuses"
"""Words of the note on a file that does not say which calls failed; stored recordings have them."""

EMPTY_OUTCOMES: Final = f"{NO_STATUSES} of some calls, so failures are unknown"
"""The note on a table whose `outcome` is empty for them. Its successes are true ones."""

SUMMARY_ROWS: Final = "each row summarises many requests"
"""The note on a table of a load test's percentiles; stored recordings have it."""

CLIENT_ERRORS: Final = "client errors such as 404"
"""Words of the note on a file in which a call may have an error without having failed."""

FAILED_CALLS: Final = "failed:"
"""The beginning of the note that counts the failures of an import."""

DOES_NOT_FIT: Final = "does not fit:"
"""The beginning of the notes that are `Facts.doubts`."""


class EarlierWork(msgspec.Struct, frozen=True):
    """Some work of one stream that was under way when a period began.

    Attributes:
        group: The client, queue or protocol.
        succeeded: The time at which each success ended.
        failed: Likewise for the failures.
        unfinished: The number of items that outlasted the whole run.
    """

    group: str
    succeeded: tuple[float, ...] = ()
    failed: tuple[float, ...] = ()
    unfinished: int = 0


class WholeRun(msgspec.Struct, frozen=True):
    """What a period must know about its run, and cannot tell from its own events.

    Attributes:
        until: The end of the run.
        kinds: The kinds of work in a simulation, the main one first.
        unread_queues: The dead-letter queues that no consumer read.
        has_clients: Whether clients sent its requests.
        earlier: The work under way at the period's start, by kind. That of other kinds is unknown.
    """

    until: float
    kinds: tuple[str, ...] = ()
    unread_queues: tuple[str, ...] = ()
    has_clients: bool = False
    earlier: dict[str, tuple[EarlierWork, ...]] = {}


class DeclaredFailures(msgspec.Struct, frozen=True):
    """The outcomes that `Recording.with_failures` declared, or `Facts.own_failures`.

    Attributes:
        decided: One bit for each event, by `sequence`: whether it ends work with such an outcome.
        failed: Likewise, whether that work failed.
        is_applied: False if the model function declares them itself, and so does in every rerun.
    """

    decided: bytes = b""
    failed: bytes = b""
    is_applied: bool = True


class StoredFaults(msgspec.Struct, frozen=True):
    """The changes that `inject=` and `faults=` made to the faults of a model.

    Attributes:
        added: The injected faults, as `faults.as_code` writes them.
        keeps_own: Whether the model's own faults occurred.
        plans: The ids of the injected faults in one run.
    """

    added: tuple[str, ...] = ()
    keeps_own: bool = True
    plans: tuple[str, ...] = ()

    def __str__(self) -> str:
        """Return the arguments that make these changes."""
        inject = [f"inject=[{', '.join(self.added)}]"] if self.added else []
        return ", ".join(inject if self.keeps_own else ["faults=False", *inject])


class Facts(msgspec.Struct, frozen=True):
    """Facts about a run, saved in the recording's manifest.

    Attributes:
        name: The name of the scenario or simulation.
        seed: The seed of all random streams.
        start: The wall-clock instant of virtual time 0 (ISO 8601), if any.
        until: The virtual time at which the recording ends, in seconds.
        status: ``complete``, ``interrupted``, ``failed`` or ``incomplete`` (see `INCOMPLETE`).
        error: The error of a failed run.
        scenario: The validated scenario as plain data, for running it again; ``None`` for a model
            written in Python.
        notifiers: The names of additional notifiers that received alerts.
        files: The files that the recording was imported from; none for a run.
        unread: What could not be read of these files: file, position and reason.
        sent: The notifications that were sent to servers. They are not events, because the digest
            must not depend on a server.
        exact_parents: Whether the events determine the parent of every call; false in older
            recordings. See `foundation_lab.recording.event_causes.parents`.
        notes: What was understood of the files: totals, formats, columns and assumptions.
        sample_rate: The share of all traces that the recording has, if it is known to be below 1.
        revision: The `REVISION` of the events of a run; 0 if the recording does not state it.
        since: The time at which the clock started, or a result of `Recording.between` begins.
        whole_run: The run from which such a result was taken.
        warm_up: The time from which the figures of SimPy resources or of an experiment count.
        keep_fields: The fields that an import was told to keep; pages show their values.
        function: The call of the model function that made the run, if one did.
        before_what_if: The sections of `scenario` that its what-ifs changed, as they were before.
        has_run: False for the snapshot of a simulation that was only built.
        defects: The mistakes in the model that make the figures of the run unreliable.
        followed: What became of the unfinished work that was followed beyond the end of the run.
        is_drained: Whether the simulation was continued for that.
        estimates: The streams that should have been followed, but could not be.
        busy_ids: The correlation ids of the background processes that had not ended.
        open_calls: In a model without clients, the arrival times of the outermost open calls at
            each service; ``None`` up to version 0.11.0.
        own_failures: Whether the failed calls of users' services raised their errors themselves, by
            the events that end them; ``None`` up to version 0.11.0.
        resources: The capacities of services, and the use of their slots that no event states.
        requesters: For each request to a SimPy resource, the number of the process on whose behalf
            it was made, or 0; packed as integers of four bytes.
        stores: The declared role of each SimPy store, and the stays of its items.
        handovers: For each hold that another process than its requester ended, pairs of the number
            of its request and of a process that carried it on; packed likewise. Up to version
            0.10.0, a negative number stood for the put of an item.
        entities: How the processes of a SimPy model are related; ``None`` in recordings
            of version 0.6.0 and earlier.
        is_of_application: Whether `lab.record` took the events from a real application.
        objectives: The SLOs that were added in Python. Those of a scenario are in `scenario`.
        cautions: Signs of missing data, or that the run is not what its author meant.
        failures: The outcomes that the user declared, which replace the recorded ones.
        time_unit: The unit that a SimPy model declared. The recording's own times are then seconds.
    """

    name: str = "simulation"
    seed: int = 0
    start: str | None = None
    until: float = 0.0
    status: str = "complete"
    error: str | None = None
    scenario: dict[str, Any] | None = None
    notifiers: tuple[str, ...] = ()
    files: tuple[str, ...] = ()
    unread: tuple[str, ...] = ()
    sent: tuple[SentNotification, ...] = ()
    exact_parents: bool = False
    notes: tuple[str, ...] = ()
    sample_rate: float | None = None
    revision: int = 0
    since: float = 0.0
    warm_up: float | None = None
    keep_fields: tuple[str, ...] = ()
    function: FunctionCall | None = None
    before_what_if: dict[str, Any] | None = None
    has_run: bool = True
    defects: tuple[Defect, ...] = ()
    resources: tuple[ResourceFacts, ...] = ()
    requesters: bytes = b""
    stores: tuple[StoreFacts, ...] = ()
    handovers: bytes = b""
    followed: tuple[FollowedWork, ...] = ()
    is_drained: bool = False
    estimates: tuple[Estimate, ...] = ()
    whole_run: WholeRun | None = None
    entities: EntityFacts | None = None
    busy_ids: tuple[str, ...] = ()
    open_calls: dict[str, tuple[float, ...]] | None = None
    own_failures: DeclaredFailures | None = None
    is_of_application: bool = False
    cautions: tuple[Caution, ...] = ()
    objectives: tuple[Objective, ...] = ()
    failures: DeclaredFailures | None = None
    time_unit: TimeUnit | None = None
    _further_cautions: tuple[Caution, ...] = msgspec.field(default=(), name="further_cautions")
    _later_work: tuple[LaterWork, ...] = msgspec.field(default=(), name="later_work")
    _fault_changes: StoredFaults | None = msgspec.field(default=None, name="fault_changes")
    _rules: dict[str, int | None] = msgspec.field(default={}, name="rules")  # see `Ending.rules`
    _dropped_share: float = msgspec.field(default=0.0, name="dropped_share")
    _unread_records: int = msgspec.field(default=0, name="unread_records")

    def __post_init__(self) -> None:
        """Convert the fields that only manifests up to version 0.10.0 fill."""
        if self._further_cautions:
            msgspec.structs.force_setattr(self, "cautions", self.cautions + self._further_cautions)
            msgspec.structs.force_setattr(self, "_further_cautions", ())
        if self._later_work:
            run = self.since, self.until, self.estimates
            followed = tuple(each.converted(*run) for each in self._later_work)
            msgspec.structs.force_setattr(self, "followed", followed)
            msgspec.structs.force_setattr(self, "_later_work", ())

    @property
    def _all_cautions(self) -> tuple[Caution, ...]:
        """The cautions that results show."""
        on_status = (CHECKPOINT,) if self.status == INCOMPLETE else ()
        return on_status + self.cautions

    def _with_cautions(self, *added: Caution) -> Facts:
        """Return the facts with more cautions."""
        return msgspec.structs.replace(self, cautions=(*self.cautions, *added))

    @property
    def is_simulated(self) -> bool:
        """Whether a simulation made the events, so that a seed repeats them."""
        return not (self.files or self.is_of_application)

    @property
    def parameters(self) -> dict[str, Any]:
        """The values that made the run; see `Recording.parameters`."""
        return _by_path(self.scenario or {}) if self.function is None else self.function.parameters

    @property
    def doubts(self) -> tuple[str, ...]:
        """The `notes` on imported calls that contradict each other."""
        return tuple(note for note in self.notes if note.startswith(DOES_NOT_FIT))

    @property
    def unknown_outcomes(self) -> tuple[str, ...]:
        """The `notes` on imported files that do not say which calls failed."""
        return tuple(note for note in self.notes if NO_STATUSES in note)

    def for_aggregates(self) -> Facts:
        """Return the facts without those on single requests, which grow with the run."""
        replace = msgspec.structs.replace
        resources = tuple(
            replace(each, spans=b"", capacities=b"", busy=b"") for each in self.resources
        )
        return replace(
            self if self.failures is None else self._with_cautions(_UNDECLARED),
            resources=resources,
            requesters=b"",
            stores=(),
            handovers=b"",
            entities=None,
            busy_ids=(),
            open_calls=None,
            own_failures=None,
            failures=None,
        )

    @property
    def events_revision(self) -> int:
        """The `REVISION` of the events, also of recordings that do not state it."""
        return max(self.revision, int(self.exact_parents))


def _by_path(section: dict[str, Any], prefix: str = "") -> dict[str, Any]:
    """Return the values that a scenario sets, by paths such as ``services.db.concurrency``."""
    values: dict[str, Any] = {}
    for key, value in section.items():
        if isinstance(value, dict):
            values |= _by_path(value, f"{prefix}{key}.")
        elif value not in (None, []):
            values[prefix + key] = deepcopy(value)
    return values


class TableFacts(msgspec.Struct, frozen=True):
    """The manifest's entry for the table of an event.

    Attributes:
        rows: The number of events.
        units: The unit of each measurement by field name.
        deterministic: Whether the digest includes the events; those with wall-clock data are
            excluded.
        json: The fields stored as JSON text, such as mappings.
        call_part: The part of the event in a call, for processes that lack its class.
        numeric: The `json` fields that began with a `Decimal` or `timedelta`. Files up to version
            0.11.0 do not say, so their frames keep the text.
    """

    rows: int
    units: dict[str, str]
    deterministic: bool = True
    json: tuple[str, ...] = ()
    call_part: CallPart | None = None
    numeric: tuple[str, ...] = ()


class Manifest(msgspec.Struct, frozen=True):
    """The content of ``manifest.json``.

    Attributes:
        files: The SHA-256 of each Parquet file by its path in the folder; empty in old recordings.
        parts: Only in a checkpoint, which has no digest: the numbers of the parts with its rows.
    """

    format_version: int
    digest: str
    events: int
    facts: Facts
    tables: dict[str, TableFacts]
    versions: dict[str, str]
    files: dict[str, str] = {}
    parts: tuple[int, ...] | msgspec.UnsetType = msgspec.UNSET
