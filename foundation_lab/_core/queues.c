/* The way of a message through `services/queue/`: publication, delivery and acknowledgement.
 *
 * The static functions repeat the Python methods that their comments name. They call these methods
 * for keys, delays and expiry, and for events that have to wait in the outbox. */
#include "scope.h"

/* -- Events ---------------------------------------------------------------------------------- */

/* What `begin_on_behalf` replaces. */
typedef struct {
    PyObject *emitter, *context, *cause;
} Before;

static int is_handling(Scope *s, PyObject *bus)
{
    long long handled = 0;
    return !STATUS(s, get_integer(bus, N__handling, &handled)) || handled != -1; /* NO_CAUSE */
}

/* begin_on_behalf, if no event is being handled */
static Before begin(Scope *s, PyObject *bus, PyObject *message, PyObject *cause,
                    PyObject *context_class)
{
    PyObject *emitter = running_on(s, bus), *context = context_of(s, emitter);
    Before before = {emitter, context, attribute(s, emitter, N_cause)};
    PyObject *id = attribute(s, message, N_correlation_id);
    PyObject *former_id = attribute(s, context, N_correlation_id);
    if (STATUS(s, PyObject_RichCompareBool(former_id, id, Py_NE))) {
        PyObject *node = attribute(s, context, N_node), *owner = attribute(s, context, N_owner);
        assign(s, emitter, N_context, CALL(s, context_class, node, id, Py_None, owner));
    }
    assign(s, emitter, N_cause, cause);
    return before;
}

/* end_on_behalf, likewise; it also happens after a failure. */
static void end(Scope *s, Before before)
{
    restore(s, before.emitter, N_cause, before.cause);
    if (context_of(s, before.emitter) != before.context)
        restore(s, before.emitter, N_context, before.context);
}

static PyObject *begin_on_behalf(PARAMETERS)
{
    ENTER(s);
    if (!HAS_ARGUMENTS(3) || is_handling(s, args[0]))
        return LEAVE_TO_PYTHON(s);
    PyObject *handled = attribute(s, args[0], N__handling);
    Before before = begin(s, args[0], args[1], args[2], constants_of(self)[0]);
    PyObject *emitter = before.emitter, *context = before.context;
    return leave(s, OBJECT(s, PyTuple_Pack(4, emitter, context, before.cause, handled)));
}

const Definition begin_on_behalf_definition = {"begin_on_behalf", begin_on_behalf, {"Context"}};

static PyObject *end_on_behalf(PARAMETERS)
{
    ENTER(s);
    if (!HAS_ARGUMENTS(2) || !PyTuple_CheckExact(args[1]) || PyTuple_GET_SIZE(args[1]) != 4)
        return LEAVE_TO_PYTHON(s);
    PyObject *const *before = &PyTuple_GET_ITEM(args[1], 0);
    if (attribute(s, args[0], N__handling) != before[3])
        return LEAVE_TO_PYTHON(s);
    end(s, (Before){before[0], before[1], before[2]});
    return leave(s, Py_None);
}

const Definition end_on_behalf_definition = {"end_on_behalf", end_on_behalf, {NULL}};

static int must_wait(Scope *s, PyObject *events, PyObject *bus)
{
    return flag(s, events, N_outbox) || flag(s, bus, N__attached);
}

static PyObject *tuple_of(Scope *s, PyObject *const *items, Py_ssize_t count)
{
    PyObject *tuple = OBJECT(s, PyTuple_New(count));
    for (Py_ssize_t i = 0; !s->failed && i < count; i++)
        PyTuple_SET_ITEM(tuple, i, Py_NewRef(items[i]));
    return tuple;
}

/* MessageEvents.by_caller */
static void by_caller(Scope *s, PyObject *events, PyObject *message, PyObject *emit,
                      PyObject *const *fields, Py_ssize_t count)
{
    PyObject *bus = attribute(s, events, N__telemetry);
    if (must_wait(s, events, bus) || flag(s, events, N__always_waits))
        METHOD(s, N_by_caller, events, message, emit, tuple_of(s, fields, count));
    else
        assign(s, message, N_cause, call_with(s, emit, fields, count));
}

/* MessageEvents.delivered */
static void delivered(Scope *s, PyObject *events, PyObject *delivery, PyObject *message,
                      PyObject *const *fields, Py_ssize_t count, PyObject *context_class)
{
    PyObject *bus = attribute(s, events, N__telemetry);
    if (must_wait(s, events, bus) || is_handling(s, bus)) {
        METHOD(s, N_delivered, events, delivery, tuple_of(s, fields, count));
        return;
    }
    Before before = begin(s, bus, message, attribute(s, message, N_cause), context_class);
    if (s->failed)
        return;
    PyObject *sequence = call_with(s, attribute(s, events, N__delivers), fields, count);
    assign(s, message, N_cause, sequence);
    assign(s, delivery, N_cause, sequence);
    end(s, before);
}

static void flush(Scope *s, PyObject *events)
{
    PyObject *outbox = attribute(s, events, N_outbox);
    if (is_true(s, outbox))
        METHOD(s, N_flush, outbox);
}

/* -- Publication ----------------------------------------------------------------------------- */

static int never_expires(Scope *s, PyObject *message)
{
    PyObject *time = attribute(s, message, N_expires_at);
    return PyFloat_CheckExact(time) && PyFloat_AS_DOUBLE(time) == Py_HUGE_VAL;
}

enum { HEAPPUSH, WAITING, DASH };

/* ReadyMessages.put, for a new message */
static void put_new(Scope *s, PyObject *ready, PyObject *message, PyObject *const *constants)
{
    if (attribute(s, message, N_key) != Py_None) {
        METHOD(s, N_put, ready, message);
        return;
    }
    PyObject *ranks = attribute(s, ready, N__ranks);
    PyObject *importance = attribute(s, message, N_importance);
    PyObject *rank = OBJECT(s, next_rank(ranks));
    assign(s, message, N_rank, rank);
    assign(s, message, N_state, constants[WAITING]);
    increase(s, ready, N__waiting, 1);
    PyObject *urgency = OBJECT(s, PyNumber_Negative(importance));
    PyObject *entry = OBJECT(s, PyTuple_Pack(3, urgency, rank, message));
    CALL(s, constants[HEAPPUSH], attribute(s, ready, N_candidates), entry);
}

static PyObject *accept_message(PARAMETERS)
{
    ENTER(s);
    if (!HAS_ARGUMENTS(5))
        return LEAVE_TO_PYTHON(s);
    PyObject *const *constants = constants_of(self);
    PyObject *side = args[0], *message = args[1], *delay = args[2], *waited = args[4];
    PyObject *queue = attribute(s, side, N_queue), *name = attribute(s, queue, N_name);
    PyObject *sim = attribute(s, side, N__sim), *now = attribute(s, sim, N__now);
    PyObject *store = attribute(s, side, N_store), *events = attribute(s, side, N_message_events);
    PyObject *ttl = attribute(s, queue, N_ttl);
    if (!PyUnicode_CheckExact(name) || args[3] != Py_None)
        return LEAVE_TO_PYTHON(s);
    PyObject *context = context_of(s, running_on(s, attribute(s, sim, N_telemetry)));
    assign(s, message, N_correlation_id, attribute(s, context, N_correlation_id));

    /* PublisherSide._take */
    increase(s, side, N_published, 1);
    PyObject *number = attribute(s, side, N_published), *digits = OBJECT(s, PyObject_Str(number));
    PyObject *prefix = OBJECT(s, PyUnicode_Concat(name, constants[DASH]));
    PyObject *id = OBJECT(s, PyUnicode_Concat(prefix, digits)), *depth;
    assign(s, message, N_number, number);
    assign(s, message, N_message_id, id);
    assign(s, message, N_published_at, now);
    if (ttl != Py_None)
        assign(s, message, N_expires_at, OBJECT(s, PyNumber_Add(now, ttl)));
    if (is_true(s, delay) || !never_expires(s, message)) {
        depth = METHOD(s, N_add, store, message, delay);
    } else { /* MessageStore.add */
        PyObject *kept = attribute(s, store, N__kept);
        put(s, kept, number, message);
        assign(s, message, N_available_at, now);
        put_new(s, attribute(s, store, N_ready), message, constants);
        Py_ssize_t size = s->failed ? -1 : PyObject_Size(kept);
        depth = OBJECT(s, size < 0 ? NULL : PyLong_FromSsize_t(size));
    }

    PyObject *fields[] = {name, id, attribute(s, message, N_key), delay, waited, depth};
    by_caller(s, events, message, attribute(s, side, N__publishes), fields, 6);
    call_with(s, attribute(s, side, N_on_published), NULL, 0);
    flush(s, events);
    return leave(s, message);
}

const Definition accept_definition = {"accept", accept_message, {"heappush", "WAITING", "DASH"}};

/* -- Delivery -------------------------------------------------------------------------------- */

static PyObject *join(PARAMETERS)
{
    ENTER(s);
    if (!HAS_ARGUMENTS(3))
        return LEAVE_TO_PYTHON(s);
    PyObject *pending = OBJECT(s, new_instance(constants_of(self)[0]));
    assign(s, pending, N_env, attribute(s, args[0], N__sim));
    assign(s, pending, N__waiter, Py_None);
    assign(s, pending, N__value, constants_of(self)[1]);
    assign(s, pending, N_deliveries, args[0]);
    assign(s, pending, N_consumer, args[2]);
    put(s, attribute(s, args[0], N_receivers), args[1], pending);
    return leave(s, pending);
}

const Definition join_definition = {"join", join, {"PendingReceive", "PENDING"}};

static PyObject *delivers(PARAMETERS)
{
    ENTER(s);
    if (!HAS_ARGUMENTS(1) || attribute(s, args[0], N_up) != Py_True)
        return LEAVE_TO_PYTHON(s);
    int is_open = !flag(s, args[0], N_paused) && attribute(s, args[0], N__winding_down) == Py_None;
    return leave(s, is_open ? Py_True : Py_False);
}

const Definition delivers_definition = {"delivers", delivers, {NULL}};

enum { HEAPPOP, IS_WAITING, IN_FLIGHT, DELIVERY, TIMEOUT, TIME_OUT, AFTER_ALL, CONTEXT, PENDING };

/* ReadyMessages.take, but the caller sets the state of the message. */
static PyObject *take_first(Scope *s, PyObject *ready, PyObject *candidates,
                            PyObject *const *constants)
{
    if (PyList_CheckExact(candidates) && PyList_GET_SIZE(candidates)
        && is_entry(PyList_GET_ITEM(candidates, 0))) {
        PyObject *first = PyList_GET_ITEM(candidates, 0);
        PyObject *message = OBJECT(s, Py_NewRef(PyTuple_GET_ITEM(first, 2)));
        if (attribute(s, message, N_state) == constants[IS_WAITING]
            && attribute(s, message, N_key) == Py_None && never_expires(s, message)) {
            CALL(s, constants[HEAPPOP], candidates);
            increase(s, ready, N__waiting, -1);
            return message;
        }
    }
    return METHOD(s, N_take, ready);
}

/* receivers.pop(next(iter(receivers))) */
static PyObject *first_receiver(Scope *s, PyObject *receivers)
{
    PyObject *iterator = OBJECT(s, PyObject_GetIter(receivers));
    PyObject *process = OBJECT(s, next_rank(iterator)), *pending = look_up(s, receivers, process);
    STATUS(s, PyObject_DelItem(receivers, process));
    return pending;
}

/* One round of the loop of `Deliveries.dispatch`. Return whether to go on, or NULL. */
static PyObject *deliver_next(PyObject *deliveries, PyObject *const *constants)
{
    ENTER(s);
    PyObject *receivers = attribute(s, deliveries, N_receivers);
    if (!is_true(s, receivers))
        return leave(s, Py_False);
    PyObject *queue = attribute(s, deliveries, N_queue), *store = attribute(s, deliveries, N_store);
    PyObject *ready = attribute(s, store, N_ready), *candidates = attribute(s, ready, N_candidates);
    if (!is_true(s, candidates) || !flag(s, queue, N_delivers))
        return leave(s, Py_False);
    PyObject *message = take_first(s, ready, candidates, constants);
    if (message == Py_None)
        return leave(s, Py_False);
    PyObject *room = attribute(s, store, N_room);
    if (attribute(s, message, N_expiry) != Py_None)
        METHOD(s, N_stop_waiting, store, message);
    else if (room != Py_None)
        METHOD(s, N_release, room);
    if (!never_expires(s, message) && is_true(s, METHOD(s, N__expires, deliveries, message)))
        return leave(s, Py_True);

    PyObject *sim = attribute(s, deliveries, N__sim), *now = attribute(s, sim, N__now);
    PyObject *pending = first_receiver(s, receivers), *consumer = attribute(s, pending, N_consumer);
    assign(s, message, N_state, constants[IN_FLIGHT]);
    increase(s, message, N_deliveries, 1);
    increase(s, store, N_in_flight, 1);
    PyObject *number = attribute(s, message, N_deliveries);
    PyObject *delivery = CALL(s, constants[DELIVERY], queue, message, consumer, number, now);
    assign(s, message, N_delivery, delivery);
    PyObject *limit = attribute(s, queue, N_visibility_timeout);
    if (limit != Py_None) { /* _VisibilityTimeout.__init__ */
        PyObject *timer = OBJECT(s, new_instance(constants[TIMEOUT]));
        assign(s, timer, N_env, sim);
        assign(s, timer, N__value, Py_None);
        assign(s, timer, N__waiter, OBJECT(s, PyMethod_New(constants[TIME_OUT], delivery)));
        PyObject *time = OBJECT(s, PyNumber_Add(now, limit));
        METHOD(s, N_schedule_at, sim, timer, time, constants[AFTER_ALL]);
        assign(s, delivery, N_timer, timer);
    }
    if (attribute(s, pending, N__value) == constants[PENDING]) { /* Event.succeed */
        assign(s, pending, N__value, delivery);
        STATUS(s, append_to(sim, N__ready, pending));
    } else {
        METHOD(s, N_succeed, pending, delivery);
    }

    PyObject *wait = difference(s, now, attribute(s, message, N_available_at));
    PyObject *age = difference(s, now, attribute(s, message, N_published_at));
    PyObject *name = attribute(s, queue, N_name), *id = attribute(s, message, N_message_id);
    PyObject *events = attribute(s, deliveries, N_message_events);
    PyObject *fields[] = {name, id, consumer, number, wait, age};
    delivered(s, events, delivery, message, fields, 6, constants[CONTEXT]);
    return leave(s, Py_True);
}

static PyObject *dispatch(PARAMETERS)
{
    if (!HAS_ARGUMENTS(1))
        return call_python(self, args, flags, keywords);
    for (int goes_on = 1; goes_on;) {
        PyObject *answer = deliver_next(args[0], constants_of(self));
        if (!answer)
            return NULL;
        goes_on = answer == Py_True;
        Py_DECREF(answer);
    }
    Py_RETURN_NONE;
}

const Definition dispatch_definition = {
    "dispatch",
    dispatch,
    {"heappop", "WAITING", "IN_FLIGHT", "Delivery", "VisibilityTimeout", "time_out", "AFTER_ALL",
     "Context", "PENDING"},
};

/* -- Acknowledgement ------------------------------------------------------------------------- */

enum { OUT, DONE };

/* The usual case: the delivery has not ended. */
static PyObject *acknowledge(PARAMETERS)
{
    ENTER(s);
    if (!HAS_ARGUMENTS(2))
        return LEAVE_TO_PYTHON(s);
    PyObject *deliveries = args[0], *delivery = args[1];
    PyObject *message = attribute(s, delivery, N_message);
    if (attribute(s, message, N_delivery) != delivery)
        return LEAVE_TO_PYTHON(s);
    PyObject *store = attribute(s, deliveries, N_store), *timer = attribute(s, delivery, N_timer);
    PyObject *now = attribute(s, attribute(s, deliveries, N__sim), N__now);

    /* Deliveries.end */
    assign(s, message, N_delivery, Py_None);
    increase(s, store, N_in_flight, -1);
    if (timer != Py_None)
        METHOD(s, N_cancel, timer);
    call_with(s, attribute(s, deliveries, N_answered), NULL, 0);

    if (attribute(s, message, N_key) != Py_None) {
        assign(s, message, N_state, constants_of(self)[OUT]);
        METHOD(s, N_remove, store, message);
    } else { /* MessageStore.remove */
        PyObject *kept = attribute(s, store, N__kept), *number = attribute(s, message, N_number);
        assign(s, message, N_state, constants_of(self)[DONE]);
        STATUS(s, PyObject_DelItem(kept, number));
        call_with(s, attribute(s, store, N_on_removal), NULL, 0);
    }
    increase(s, deliveries, N_acknowledged, 1);

    PyObject *since = difference(s, now, attribute(s, delivery, N_since));
    PyObject *age = difference(s, now, attribute(s, message, N_published_at));
    PyObject *name = attribute(s, attribute(s, deliveries, N_queue), N_name);
    PyObject *id = attribute(s, message, N_message_id);
    PyObject *events = attribute(s, deliveries, N_message_events);
    PyObject *fields[] = {name, id, attribute(s, delivery, N_consumer), since, age};
    by_caller(s, events, message, attribute(s, deliveries, N__acknowledges), fields, 5);
    if (flag(s, attribute(s, store, N_ready), N_candidates))
        METHOD(s, N_dispatch, deliveries);
    flush(s, events);
    return leave(s, Py_True);
}

const Definition acknowledge_definition = {"acknowledge", acknowledge, {"OUT", "DONE"}};
