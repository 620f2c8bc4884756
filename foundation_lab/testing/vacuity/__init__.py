"""Warns about vacuous checks, which passed but could not have failed.

Start with `guard`.

- `subject`: the components and events of the run being checked.
- `event_names`, `field_values`: decide whether the run can emit a matching event at all.
- `emitted_literals`: finds the event names in the loaded code, which are no typos.
- `repairs`: decides whether an event that occurred would have matched a slightly different filter.
- `activity`: decides whether the simulation actually ran.
- `dead_work`: doubts a negative check beside a thread or task that has crashed.
"""
