/* What a custom service notes for most jobs: `looked`, `begin` and `job_finished` of `JobLog`. */
#include "scope.h"

/* first == second, if both are floats; otherwise 0, which leads to the Python function */
static int are_equal(PyObject *first, PyObject *second)
{
    return PyFloat_CheckExact(first) && PyFloat_CheckExact(second)
           && PyFloat_AS_DOUBLE(first) == PyFloat_AS_DOUBLE(second);
}

enum { TURN };

/* The usual case: the process has not been away since its last turn. */
static PyObject *looked(PARAMETERS)
{
    ENTER(s);
    if (!HAS_ARGUMENTS(2))
        return LEAVE_TO_PYTHON(s);
    PyObject *sim = attribute(s, args[0], N__sim), *latest = attribute(s, args[0], N_latest);
    PyObject *process = attribute(s, sim, N__active_proc), *last = look_up(s, latest, process);
    if (has_class(last, constants_of(self)[TURN])
        && !are_equal(attribute(s, last, N_end), attribute(s, sim, N__now)))
        return LEAVE_TO_PYTHON(s);
    put(s, latest, process, args[1]);
    return leave(s, Py_None);
}

const Definition looked_definition = {"looked", looked, {"Turn"}};

/* The usual case: a member of the crew starts one new job, as soon as it is free or sees the job. */
static PyObject *begin(PARAMETERS)
{
    ENTER(s);
    if (!HAS_ARGUMENTS(3) || !PyList_CheckExact(args[1]) || PyList_GET_SIZE(args[1]) != 1)
        return LEAVE_TO_PYTHON(s);
    PyObject *log = args[0], *job = own(s, Py_NewRef(PyList_GET_ITEM(args[1], 0))), *last = NULL;
    PyObject *sim = attribute(s, log, N__sim), *latest = attribute(s, log, N_latest);
    PyObject *now = attribute(s, sim, N__now), *process = attribute(s, sim, N__active_proc);
    PyObject *worker = look_up(s, attribute(s, log, N__workers), process);
    if (worker == Py_None || attribute(s, worker, N_crew) != attribute(s, log, N__crew)
        || !STATUS(s, PyObject_GetOptionalAttr(job, names[N__turn], &last))
        || own(s, last) != attribute(s, log, N_unstarted))
        return LEAVE_TO_PYTHON(s);
    if (!are_equal(attribute(s, attribute(s, worker, N_turn), N_end), now)) {
        if (!are_equal(look_up(s, latest, process), now))
            return LEAVE_TO_PYTHON(s);
        METHOD(s, N_begin_period, worker, now);
    }
    PyObject *turn = CALL(s, constants_of(self)[TURN], worker);
    assign(s, job, N__began, now);
    assign(s, job, N__turn, turn);
    assign(s, worker, N_turn, turn);
    put(s, latest, process, turn);
    return leave(s, turn);
}

const Definition begin_definition = {"begin", begin, {"Turn"}};

enum { MOST_UNFLUSHED };

/* The usual case: the job had one turn, which has just ended, and no flush is due. */
static PyObject *job_finished(PARAMETERS)
{
    ENTER(s);
    long long most;
    if (!HAS_ARGUMENTS(2) || !as_integer(constants_of(self)[MOST_UNFLUSHED], &most))
        return LEAVE_TO_PYTHON(s);
    PyObject *log = args[0], *job = args[1], *turn = attribute(s, job, N__turn);
    PyObject *served = attribute(s, log, N__served), *end = attribute(s, turn, N_end);
    if (!PyList_CheckExact(served) || PyList_GET_SIZE(served) >= most
        || !are_equal(end, attribute(s, attribute(s, log, N__sim), N__now))
        || flag(s, job, N__is_interrupted))
        return LEAVE_TO_PYTHON(s);
    PyObject *emitter = attribute(s, attribute(s, turn, N_worker), N_emitter);
    PyObject *values[] = {attribute(s, job, N_arrived), attribute(s, job, N__began), end,
                          attribute(s, job, N__event), attribute(s, emitter, N_cause)};
    for (size_t place = 0; place < Py_ARRAY_LENGTH(values); place++)
        STATUS(s, PyList_Append(served, values[place]));
    return leave(s, Py_None);
}

const Definition job_finished_definition = {"job_finished", job_finished, {"MOST_UNFLUSHED"}};
