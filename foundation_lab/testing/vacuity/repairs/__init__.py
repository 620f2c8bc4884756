"""Asks whether an event that occurred would have matched a filter after one small repair.

An application's events have no classes, so nothing declares that ``seat_id=12`` cannot match. Nor
does the field's absence prove it, since ``error=ANY`` rightly matches nothing in a healthy run.
But an event with ``seat=12`` is evidence.

`values`, `fields` and `spans` each propose repairs, and `search` tries them on the events.
"""
