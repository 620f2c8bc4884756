/* The methods that create or trigger events: `Simulation.process`, `Environment.timeout`,
 * `Slots.claim` and `Slots.release`. */
#include "core.h"

enum { CLASS, PENDING, INHERITED_BY_WORK_OF };

/* -- Simulation.process ---------------------------------------------------------------------- */

/* Return the context of a new process: its starter's, unless that has an owner or a hold. */
static PyObject *context_from(PyObject *const *constants, PyObject *starter)
{
    PyObject *context = get(starter, N__context);
    int is_plain = context ? attribute_is(context, N_owner, Py_None) : -1;
    if (is_plain > 0)
        is_plain = attribute_is(context, N_hold, Py_None);
    if (LIKELY(is_plain > 0))
        return context;
    Py_XDECREF(context);
    return is_plain < 0 ? NULL : PyObject_CallOneArg(constants[INHERITED_BY_WORK_OF], starter);
}

static PyObject *start(PyObject *const *constants, PyObject *env, PyObject *starter,
                       PyObject *generator, PyObject *name, PyObject *daemon)
{
    PyObject *process = new_instance(constants[CLASS]);
    PyObject *context = NULL, *cause = NULL, *living = NULL;
    if (!process || !(context = context_from(constants, starter))
        || !(cause = get(starter, N_cause)) || !(living = get(env, N__living))
        || set(process, N_env, env)
        || set(process, N__generator, generator)
        || set(process, N__name, name)
        || set(process, N__waiter, Py_None)
        || set(process, N__value, constants[PENDING])
        || set(process, N__target, Py_True)    /* STARTING */
        || set_integer(process, N_origin, -1)  /* UNRECORDED */
        || set(process, N__context, context)
        || set(process, N_cause, cause)
        || (daemon == Py_True && set(process, N_daemon, Py_True))
        || append_to(env, N__urgent, process)
        || PyObject_SetItem(living, process, Py_None))
        Py_CLEAR(process);
    Py_XDECREF(context);
    Py_XDECREF(cause);
    Py_XDECREF(living);
    return process;
}

/* Return the main program as an emitter: `env.telemetry.main`. */
static PyObject *main_of(PyObject *env)
{
    PyObject *bus = get(env, N_telemetry), *program = bus ? get(bus, N_main) : NULL;
    Py_XDECREF(bus);
    return program;
}

/* The usual case: a process, a timer or the main program starts a generator. */
static PyObject *process(PyObject *self, PyObject *const *args, size_t flags, PyObject *keywords)
{
    if (PyVectorcall_NARGS(flags) != 2 || !PyGen_CheckExact(args[1]))
        return call_python(self, args, flags, keywords);
    PyObject *name = Py_None, *daemon = Py_False;
    for (Py_ssize_t i = 0; keywords && i < PyTuple_GET_SIZE(keywords); i++) {
        PyObject *keyword = PyTuple_GET_ITEM(keywords, i), *value = args[2 + i];
        if (keyword == names[N_name] && PyUnicode_Check(value))
            name = value;
        else if (keyword == names[N_daemon] && PyBool_Check(value))
            daemon = value;
        else
            return call_python(self, args, flags, keywords);
    }
    PyObject *starter = get(args[0], N__active_proc), *result;
    int is_usual = starter && (starter == Py_None || has_class(starter, constants_of(self)[CLASS]));
    if (starter == Py_None)
        Py_SETREF(starter, main_of(args[0]));
    if (!starter)
        return NULL;
    if (is_usual)
        result = start(constants_of(self), args[0], starter, args[1], name, daemon);
    else
        result = call_python(self, args, flags, keywords);
    Py_DECREF(starter);
    return result;
}

const Definition process_definition = {
    "process",
    process,
    {"Process", "PENDING", "inherited_by_work_of"},
};

/* -- Environment.timeout --------------------------------------------------------------------- */

/* The usual case: a float or an int that ends in the future. */
static PyObject *timeout(PyObject *self, PyObject *const *args, size_t flags, PyObject *keywords)
{
    Py_ssize_t count = PyVectorcall_NARGS(flags);
    if (count < 2 || count > 3 || keywords
        || !(PyFloat_CheckExact(args[1]) || PyLong_CheckExact(args[1])))
        return call_python(self, args, flags, keywords);
    PyObject *env = args[0], *time, *later = NULL, *sequence = NULL, *rank = NULL;
    int is_later = time_after(env, args[1], &time);
    if (is_later <= 0)
        return is_later ? NULL : call_python(self, args, flags, keywords);
    PyObject *event = new_instance(constants_of(self)[CLASS]);
    if (!event || !(later = get(env, N__later)) || !(sequence = get(env, N__eid))
        || !(rank = next_rank(sequence))
        || set(event, N_env, env)
        || set(event, N__waiter, Py_None)
        || set(event, N__value, count == 3 ? args[2] : Py_None)
        || set(event, N__delay, args[1])
        || heap_push(later, time, rank, event))
        Py_CLEAR(event);
    Py_DECREF(time);
    Py_XDECREF(later);
    Py_XDECREF(sequence);
    Py_XDECREF(rank);
    return event;
}

const Definition timeout_definition = {"timeout", timeout, {"QuickTimeout"}};

/* -- Slots ----------------------------------------------------------------------------------- */

typedef struct {
    long long used, capacity, waiting;
} Counts;

/* Return 1, or 0 if a count is not a plain int, or -1. */
static inline int read_counts(PyObject *slots, Counts *counts)
{
    int found = get_integer(slots, N_used, &counts->used);
    if (found > 0)
        found = get_integer(slots, N_capacity, &counts->capacity);
    return found > 0 ? get_integer(slots, N_waiting, &counts->waiting) : found;
}

static PyObject *claim(PyObject *self, PyObject *const *args, size_t flags, PyObject *keywords)
{
    Py_ssize_t count = PyVectorcall_NARGS(flags);
    Counts counts = {0};
    int is_usual = count < 1 || count > 2 || keywords ? 0 : read_counts(args[0], &counts);
    if (is_usual <= 0)
        return is_usual ? NULL : call_python(self, args, flags, keywords);
    PyObject *slots = args[0];
    if (counts.used < counts.capacity && !counts.waiting)
        return set_integer(slots, N_used, counts.used + 1) ? NULL : Py_NewRef(Py_None);
    PyObject *waiter = new_instance(constants_of(self)[CLASS]);
    if (!waiter
        || set(waiter, N_slots, slots)
        || set(waiter, N__waiter, Py_None)
        || set(waiter, N__value, constants_of(self)[PENDING])
        || (count == 2 && args[1] != Py_None && set(waiter, N_ticket, args[1]))
        || append_to(slots, N_discipline, waiter)
        || add_to(slots, N_waiting, 1)) /* read again: the discipline may have shed requests */
        Py_CLEAR(waiter);
    return waiter;
}

const Definition claim_definition = {"claim", claim, {"Waiter", "PENDING"}};

/* Grant a slot to the first request that has not left the queue. */
static int grant(PyObject *slots, PyObject *queue, PyObject *pending)
{
    PyObject *waiter = NULL, *sim = NULL;
    int waits = 0;
    while (!waits) {
        Py_XDECREF(waiter);
        waiter = popleft(queue);
        waits = waiter ? attribute_is(waiter, N__value, pending) : -1;
    }
    int failed = waits < 0 || add_to(slots, N_waiting, -1) || set(waiter, N__value, Py_None)
                 || !(sim = get(slots, N__sim)) || append_to(sim, N__ready, waiter);
    Py_XDECREF(waiter);
    Py_XDECREF(sim);
    return -failed;
}

/* The usual cases: no request waits, or the discipline is `Fifo`, which sheds none. */
static PyObject *release(PyObject *self, PyObject *const *args, size_t flags, PyObject *keywords)
{
    Counts counts = {0};
    int is_usual = PyVectorcall_NARGS(flags) != 1 || keywords ? 0 : read_counts(args[0], &counts);
    if (is_usual <= 0 || counts.used < 1)
        return is_usual < 0 ? NULL : call_python(self, args, flags, keywords);
    PyObject *slots = args[0], *result;
    if (!counts.waiting || counts.used > counts.capacity)
        return set_integer(slots, N_used, counts.used - 1) ? NULL : Py_NewRef(Py_None);
    PyObject *queue = get(slots, N_discipline);
    if (!queue)
        return NULL;
    if (has_class(queue, constants_of(self)[CLASS]))
        result = grant(slots, queue, constants_of(self)[PENDING]) ? NULL : Py_NewRef(Py_None);
    else
        result = call_python(self, args, flags, keywords);
    Py_DECREF(queue);
    return result;
}

const Definition release_definition = {"release", release, {"Fifo", "PENDING"}};
