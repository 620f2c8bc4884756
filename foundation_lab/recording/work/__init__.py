"""Work: whatever users wait for, such as a request, a message or a call of a language model.

Start with `kinds`, which says what work a recording has, and which is the main one. `rows` gives
the kinds of this package as frames, `traced_messages` the messages in imported traces, `stores` the
work at SimPy's stores, and `own_events` the user's own. `counted` finds the work in aggregates, and
`overdue` guesses whether open work hangs. `later` replaces that guess with what a look beyond the
end of the run shows, and `fates` finds the rows that this is about. `pieces` gives `later`
the times of requests and messages without any frame. `journeys` joins each request
with the work that it caused, and `visits` a preempted use with its resumption.
"""
