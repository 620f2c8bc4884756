/* `Environment.schedule_at`, `Timer.cancel`, `Changes.notify`, and `gather` and `_is_cancelled` of
 * `kernel/event_queue.py`. */
#include "scope.h"

/* The usual case: a float in the future, and a priority that is at most 1 from the normal one. */
static PyObject *schedule_at(PARAMETERS)
{
    ENTER(s);
    long long priority = 1; /* NORMAL */
    int is_usual = HAS_ARGUMENTS(3) || (HAS_ARGUMENTS(4) && as_integer(args[3], &priority));
    if (!is_usual || priority < 0 || priority > 2 || !PyFloat_CheckExact(args[2]))
        return LEAVE_TO_PYTHON(s);
    PyObject *env = args[0], *time = args[2], *now = attribute(s, env, N__now);
    if (!PyFloat_CheckExact(now) || PyFloat_AS_DOUBLE(time) == PyFloat_AS_DOUBLE(now))
        return LEAVE_TO_PYTHON(s);
    PyObject *later = attribute(s, env, N__later), *ranks = attribute(s, env, N__eid);
    PyObject *rank = OBJECT(s, next_rank(ranks));
    if (priority != 1) {
        PyObject *step = constants_of(self)[0];
        rank = OBJECT(s, priority ? PyNumber_Add(rank, step) : PyNumber_Subtract(rank, step));
    }
    STATUS(s, heap_push(later, time, rank, args[1]));
    return leave(s, Py_None);
}

const Definition schedule_at_definition = {"schedule_at", schedule_at, {"PRIORITY"}};

static PyObject *cancel(PARAMETERS)
{
    ENTER(s);
    if (!HAS_ARGUMENTS(1))
        return LEAVE_TO_PYTHON(s);
    if (attribute(s, args[0], N__waiter) == Py_False) /* GONE */
        return leave(s, Py_None);
    assign(s, args[0], N__waiter, Py_False);
    PyObject *queue = attribute(s, attribute(s, args[0], N_env), N__queue);
    PyObject *later = attribute(s, queue, N_later);
    long long cancelled = 0, tolerated = 0;
    if (STATUS(s, get_integer(queue, N_cancelled, &cancelled)) && PyList_CheckExact(later)
        && as_integer(constants_of(self)[0], &tolerated)
        && (cancelled < tolerated || 2 * (cancelled + 1) <= PyList_GET_SIZE(later)))
        STATUS(s, set_integer(queue, N_cancelled, cancelled + 1));
    else
        METHOD(s, N_count_cancelled, queue); /* it cleans the heap */
    return leave(s, Py_None);
}

const Definition cancel_definition = {"cancel", cancel, {"FEW_CANCELLED"}};

/* The usual case: no process waits. */
static PyObject *notify(PARAMETERS)
{
    ENTER(s);
    if (!HAS_ARGUMENTS(1) || flag(s, args[0], N__waiting))
        return LEAVE_TO_PYTHON(s);
    return leave(s, Py_None);
}

const Definition notify_definition = {"notify", notify, {NULL}};

/* -- EventQueue.gather ----------------------------------------------------------------------- */

enum { PROCESS, NEARBY };

/* Return the time of an entry; NaN for an unusual one. */
static inline double time_of(PyObject *entry)
{
    int is_usual = is_entry(entry) && PyFloat_CheckExact(PyTuple_GET_ITEM(entry, 0));
    return is_usual ? PyFloat_AS_DOUBLE(PyTuple_GET_ITEM(entry, 0)) : Py_NAN;
}

/* Return whether each entry of a part of the heap is at exactly this time, or clearly later. */
static int is_exact(PyObject *heap, Py_ssize_t root, double time, double margin)
{
    if (root >= PyList_GET_SIZE(heap))
        return 1;
    PyObject *entry = PyList_GET_ITEM(heap, root);
    long long whole = 0; /* the end of a run is often an int */
    if (is_entry(entry) && as_integer(PyTuple_GET_ITEM(entry, 0), &whole))
        return (double)whole - time >= margin;
    if (time_of(entry) != time)
        return time_of(entry) - time >= margin;
    return is_exact(heap, 2 * root + 1, time, margin) && is_exact(heap, 2 * root + 2, time, margin);
}

/* _is_cancelled(entry), for an entry whose form was checked */
static int is_cancelled(PyObject *entry, PyObject *process_class)
{
    PyObject *event = PyTuple_GET_ITEM(entry, 2);
    if (!has_class(event, process_class))
        return attribute_is(event, N__waiter, Py_False); /* GONE */
    int is_due = attribute_is(event, N__target, PyTuple_GET_ITEM(entry, 1));
    return is_due < 0 ? -1 : !is_due;
}

/* queue._add_due(event, rank), for an entry whose form was checked */
static int add_due(PyObject *queue, PyObject *ready, PyObject *entry, PyObject *process_class)
{
    PyObject *rank = PyTuple_GET_ITEM(entry, 1), *event = PyTuple_GET_ITEM(entry, 2);
    long long number = 0;
    if (!has_class(event, process_class) && as_integer(rank, &number) && number >= 0)
        return append(ready, event);
    return status_of(PyObject_CallMethodObjArgs(queue, names[N__add_due], event, rank, NULL));
}

/* The usual case: the entries of the instant have exactly the same time. */
static PyObject *gather(PARAMETERS)
{
    ENTER(s);
    PyObject *process_class = constants_of(self)[PROCESS], *margin = constants_of(self)[NEARBY];
    if (!HAS_ARGUMENTS(2) || !PyFloat_CheckExact(margin))
        return LEAVE_TO_PYTHON(s);
    PyObject *queue = args[0], *first = args[1];
    PyObject *later = attribute(s, queue, N_later), *ready = attribute(s, queue, N_ready);
    double time = time_of(first);
    if (!isfinite(time) || !PyList_CheckExact(later)
        || !is_exact(later, 0, time, PyFloat_AS_DOUBLE(margin)))
        return LEAVE_TO_PYTHON(s);
    if (!PyList_GET_SIZE(later) || time_of(PyList_GET_ITEM(later, 0)) != time)
        return leave(s, first);

    int is_alive = !STATUS(s, is_cancelled(first, process_class)), removed = 0;
    while (!s->failed && PyList_GET_SIZE(later) && time_of(PyList_GET_ITEM(later, 0)) == time) {
        PyObject *entry = heap_pop(later);
        if (!entry)
            return leave(s, own(s, NULL));
        if (STATUS(s, is_cancelled(entry, process_class))) {
            removed++;
        } else if (is_alive) {
            STATUS(s, add_due(queue, ready, entry, process_class));
        } else { /* it takes the place of the cancelled first one */
            first = own(s, Py_NewRef(entry));
            is_alive = 1;
            removed++;
        }
        Py_DECREF(entry);
    }
    if (removed)
        increase(s, queue, N_cancelled, -removed);
    if (is_alive && !s->failed)
        assign(s, attribute(s, queue, N__env), N__now, PyTuple_GET_ITEM(first, 0));
    return leave(s, first);
}

const Definition gather_definition = {"gather", gather, {"Process", "NEAR"}};

static PyObject *entry_is_cancelled(PARAMETERS)
{
    if (!HAS_ARGUMENTS(1) || !is_entry(args[0]))
        return call_python(self, args, flags, keywords);
    int answer = is_cancelled(args[0], constants_of(self)[PROCESS]);
    return answer < 0 ? NULL : PyBool_FromLong(answer);
}

const Definition is_cancelled_definition = {"_is_cancelled", entry_is_cancelled, {"Process"}};
