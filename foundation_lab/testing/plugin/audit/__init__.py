"""``--lab-audit``, which observes whether a negative check could have failed.

The checks leave `testing.audit_notes`, and `hooks` passes them on:

- `running_on` lets the application run after the test, in case the forbidden event is still due.
- `emitted_names` collects the events and fields of all tests, to list the checks that name others.
"""
