/* `process_events` of `simulation/kernel/run_loop.py`. */
#include "core.h"

enum { PROCESS, EMPTY_SCHEDULE, PROCESS_EVENT, CALL_WAITER, NEARBY, UNKNOWN };

#define GONE Py_False

/* The local variables of the Python function. */
typedef struct {
    PyObject *const *constants;
    PyObject *env, *later, *ready, *urgent, *sequence, *queue, *living, *holds;
    int skips_ends;
} Loop;

/* -- A process runs -------------------------------------------------------------------------- */

/* Return the exception that is set, with its traceback, and clear it. */
static PyObject *catch_error(void)
{
    PyObject *type, *error, *traceback;
    PyErr_Fetch(&type, &error, &traceback);
    PyErr_NormalizeException(&type, &error, &traceback);
    if (!error)
        PyErr_SetString(PyExc_SystemError, "a process failed without an exception");
    else if (traceback && PyException_SetTraceback(error, traceback) < 0)
        Py_CLEAR(error);
    Py_XDECREF(type);
    Py_XDECREF(traceback);
    return error;
}

/* process._generator.send(value); `result` is what it yields or returns, or NULL. */
static PySendResult send_to(PyObject *process, PyObject *value, PyObject **result)
{
    PyObject *generator = get(process, N__generator);
    PySendResult outcome = PYGEN_ERROR;
    *result = NULL;
    if (!generator)
        return PYGEN_ERROR;
    if (PyGen_CheckExact(generator)) {
        outcome = PyGen_Type.tp_as_async->am_send(generator, value, result);
    } else if ((*result = PyObject_CallMethodOneArg(generator, names[N_send], value))) {
        outcome = PYGEN_NEXT;
    } else if (PyErr_ExceptionMatches(PyExc_StopIteration)) {
        PyObject *stop = catch_error();
        if (stop && (*result = PyObject_GetAttr(stop, names[N_value])))
            outcome = PYGEN_RETURN;
        Py_XDECREF(stop);
    }
    Py_DECREF(generator);
    return outcome;
}

/* Schedule the end of a wait for a float. Return 1, or 0 if it is not in the future, or -1. */
static int wait_for_seconds(const Loop *loop, PyObject *process, PyObject *seconds)
{
    PyObject *time;
    int waits = time_after(loop->env, seconds, &time);
    if (waits <= 0)
        return waits;
    PyObject *rank = next_rank(loop->sequence);
    if (!rank || set(process, N__target, rank) || heap_push(loop->later, time, rank, process))
        waits = -1;
    Py_XDECREF(rank);
    Py_DECREF(time);
    return waits;
}

/* Make a process the only waiter of an event. Return 1, or 0 if that is not possible, or -1. */
static int wait_alone(PyObject *process, PyObject *event)
{
    int waits = PyLong_CheckExact(event) ? 0 : attribute_is(event, N__waiter, Py_None);
    if (waits > 0 && (set(event, N__waiter, process) || set(process, N__target, event)))
        waits = -1;
    if (waits < 0 && PyErr_ExceptionMatches(PyExc_AttributeError)) {
        PyErr_Clear(); /* not an event of this engine */
        return 0;
    }
    return waits;
}

static int wait_for(const Loop *loop, PyObject *process, PyObject *target)
{
    int waits = PyFloat_CheckExact(target) ? wait_for_seconds(loop, process, target)
                                           : wait_alone(process, target);
    if (waits)
        return waits < 0 ? -1 : 0;
    PyObject *event = PyObject_CallMethodOneArg(process, names[N__wait_for], target);
    if (!event || event == Py_None)
        return status_of(event);
    int status = status_of(PyObject_CallMethodOneArg(process, names[N__resume], event));
    Py_DECREF(event);
    return status;
}

static int end(const Loop *loop, PyObject *process, PyObject *value)
{
    if (set(process, N__value, value) || PyObject_DelItem(loop->living, process))
        return -1;
    if (set(loop->env, N__active_proc, process)) /* a nested run clears it */
        return -1;
    /* The engine has two references: that of the step, and `env._active_proc`. */
    return loop->skips_ends && Py_REFCNT(process) <= 2 ? 0 : append(loop->ready, process);
}

/* holds and process._resume_if_held() */
static inline int resume_if_held(const Loop *loop, PyObject *process)
{
    if (LIKELY(!PyDict_GET_SIZE(loop->holds)))
        return 0;
    PyObject *answer = PyObject_CallMethodNoArgs(process, names[N__resume_if_held]);
    int is_held = answer ? PyObject_IsTrue(answer) : -1;
    Py_XDECREF(answer);
    return is_held;
}

/* Run a process until it waits or ends. */
static int resume(const Loop *loop, PyObject *process, PyObject *value)
{
    PyObject *result;
    int status = -1, is_held = resume_if_held(loop, process);
    if (is_held)
        return is_held < 0 ? -1 : 0;
    if (set(loop->env, N__active_proc, process))
        return -1;
    PySendResult outcome = send_to(process, value, &result);
    if (outcome == PYGEN_NEXT)
        status = wait_for(loop, process, result);
    else if (outcome == PYGEN_RETURN)
        status = end(loop, process, result);
    else if ((result = catch_error()))
        status = status_of(PyObject_CallMethodOneArg(process, names[N__end_with], result));
    Py_XDECREF(result);
    return status;
}

/* Resume the process that waits for an event, or call the event's callbacks. */
static int notify(const Loop *loop, PyObject *waiter, PyObject *event)
{
    if (has_class(waiter, loop->constants[PROCESS])) {
        PyObject *value = get(event, N__value);
        int status = value ? resume(loop, waiter, value) : -1;
        Py_XDECREF(value);
        return status;
    }
    if (PyMethod_Check(waiter) || PyFunction_Check(waiter)) {
        if (set(loop->env, N__active_proc, Py_None))
            return -1;
        return status_of(PyObject_CallOneArg(waiter, event));
    }
    PyObject *args[] = {loop->env, waiter, event};
    return status_of(PyObject_Vectorcall(loop->constants[CALL_WAITER], args, 3, NULL));
}

/* -- One step -------------------------------------------------------------------------------- */

static int step_urgent(const Loop *loop)
{
    PyObject *event = popleft(loop->urgent);
    if (!event)
        return -1;
    PyObject *args[] = {loop->env, event};
    int status;
    if (has_class(event, loop->constants[PROCESS]))
        status = resume(loop, event, Py_None); /* the process starts */
    else
        status = status_of(PyObject_Vectorcall(loop->constants[PROCESS_EVENT], args, 2, NULL));
    Py_DECREF(event);
    return status;
}

static int step_ready(const Loop *loop)
{
    PyObject *event = popleft(loop->ready), *waiter = NULL;
    int status = -1;
    if (event && (waiter = get(event, N__waiter)) && !set(event, N__waiter, GONE))
        status = waiter == Py_None ? 0 : notify(loop, waiter, event);
    Py_XDECREF(waiter);
    Py_XDECREF(event);
    return status;
}

static int check_entry(PyObject *entry)
{
    if (is_entry(entry))
        return 0;
    PyErr_SetString(PyExc_TypeError, "an entry of the event queue is not (time, rank, event)");
    return -1;
}

/* later and later[0][0] - time < NEAR */
static int next_is_near(const Loop *loop, PyObject *time)
{
    if (!PyList_GET_SIZE(loop->later))
        return 0;
    if (check_entry(PyList_GET_ITEM(loop->later, 0)))
        return -1;
    PyObject *next = PyTuple_GET_ITEM(PyList_GET_ITEM(loop->later, 0), 0);
    PyObject *limit = loop->constants[NEARBY];
    if (PyFloat_CheckExact(next) && PyFloat_CheckExact(time) && PyFloat_CheckExact(limit))
        return PyFloat_AS_DOUBLE(next) - PyFloat_AS_DOUBLE(time) < PyFloat_AS_DOUBLE(limit);
    Py_INCREF(next);
    PyObject *gap = PyNumber_Subtract(next, time);
    Py_DECREF(next);
    int is_near = gap ? PyObject_RichCompareBool(gap, limit, Py_LT) : -1;
    Py_XDECREF(gap);
    return is_near;
}

/* Remove and return the next entry of the heap; its form is checked. */
static PyObject *next_entry(const Loop *loop)
{
    if (!PyList_GET_SIZE(loop->later)) {
        PyErr_SetNone(loop->constants[EMPTY_SCHEDULE]);
        return NULL;
    }
    PyObject *entry = heap_pop(loop->later), *first = NULL;
    if (!entry)
        return NULL;
    int is_near = check_entry(entry) ? -1 : next_is_near(loop, PyTuple_GET_ITEM(entry, 0));
    if (!is_near)
        return entry;
    if (is_near > 0)
        first = PyObject_CallMethodOneArg(loop->queue, names[N_gather], entry);
    Py_DECREF(entry);
    if (first && check_entry(first))
        Py_CLEAR(first);
    return first;
}

static int step_later(const Loop *loop)
{
    PyObject *entry = next_entry(loop), *waiter;
    if (!entry)
        return -1;
    PyObject *time = PyTuple_GET_ITEM(entry, 0), *event = PyTuple_GET_ITEM(entry, 2);
    int status = -1;
    if (has_class(event, loop->constants[PROCESS])) { /* a wait for a number of seconds */
        int is_due = attribute_is(event, N__target, PyTuple_GET_ITEM(entry, 1));
        if (!is_due)
            status = add_to(loop->queue, N_cancelled, -1);
        else if (is_due > 0 && !set(loop->env, N__now, time))
            status = resume(loop, event, Py_None);
    } else if ((waiter = get(event, N__waiter))) {
        if (waiter == GONE)
            status = add_to(loop->queue, N_cancelled, -1);
        else if (!set(event, N__waiter, GONE) && !set(loop->env, N__now, time))
            status = notify(loop, waiter, event);
        Py_DECREF(waiter);
    }
    release_entry(entry);
    return status;
}

static int step(const Loop *loop)
{
    Py_ssize_t due;
    if ((due = length(loop->urgent)))
        return due < 0 ? -1 : step_urgent(loop);
    if ((due = length(loop->ready)))
        return due < 0 ? -1 : step_ready(loop);
    return step_later(loop);
}

/* -- The loop -------------------------------------------------------------------------------- */

static PyObject *run(const Loop *loop, PyObject *steps)
{
    PyObject *iterator = PyObject_GetIter(steps), *item;
    for (unsigned count = 1; iterator && (item = PyIter_Next(iterator)); count++) {
        Py_DECREF(item);
        if (step(loop) || (count % 1024 == 0 && PyErr_CheckSignals()))
            break;
    }
    PyObject *type, *error, *traceback;
    PyErr_Fetch(&type, &error, &traceback);
    Py_XDECREF(iterator);
    int status = set(loop->env, N__active_proc, Py_None);
    if (type)
        PyErr_Restore(type, error, traceback);
    return type || status ? NULL : Py_NewRef(Py_None);
}

static PyObject *process_events(PyObject *self, PyObject *const *args, size_t flags,
                                PyObject *keywords)
{
    Py_ssize_t count = PyVectorcall_NARGS(flags);
    if (count < 2 || count > 3 || keywords)
        return call_python(self, args, flags, keywords);
    PyObject *env = args[0], *result = NULL;
    Loop loop = {.constants = constants_of(self), .env = env};
    loop.skips_ends = PyObject_IsTrue(count == 3 ? args[2] : loop.constants[UNKNOWN]);
    if (loop.skips_ends >= 0 && (loop.later = get(env, N__later))
        && (loop.ready = get(env, N__ready)) && (loop.urgent = get(env, N__urgent))
        && (loop.sequence = get(env, N__eid)) && (loop.queue = get(env, N__queue))
        && (loop.living = get(env, N__living)) && (loop.holds = get(env, N__holds))) {
        int is_usual = PyList_CheckExact(loop.later) && PyDict_CheckExact(loop.holds);
        result = is_usual ? run(&loop, args[1]) : call_python(self, args, flags, keywords);
    }
    Py_XDECREF(loop.later);
    Py_XDECREF(loop.ready);
    Py_XDECREF(loop.urgent);
    Py_XDECREF(loop.sequence);
    Py_XDECREF(loop.queue);
    Py_XDECREF(loop.living);
    Py_XDECREF(loop.holds);
    return result;
}

const Definition process_events_definition = {
    "process_events",
    process_events,
    {"Process", "EmptySchedule", "process_event", "call_waiter", "NEAR", "UNKNOWN"},
};
