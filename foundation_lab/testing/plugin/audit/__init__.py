"""``--lab-audit``, which lists the negative checks that may have passed for the wrong reason.

The checks leave `testing.audit_notes`, and `hooks` lists those that ended while work was pending.
`emitted_names` collects the events and fields of all tests, to list the checks that name others.

The audit never runs the application to see what that work would have done. The test's mocks are
gone by then, so a job that was meant to delete a mocked file would delete the real one.
"""
