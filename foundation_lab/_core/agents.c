/* What an agent does for most messages: `refusal`, `deliver`, `_take` and `after` of `Agent`,
 * and `_running_life` and `_refuse_if_down` of `Participant`. */
#include "scope.h"

enum { REACHABLE };

/* The usual case: there is none. */
static PyObject *refusal(PARAMETERS)
{
    ENTER(s);
    PyObject *reachable = constants_of(self)[REACHABLE];
    if (HAS_ARGUMENTS(2) && contains(s, reachable, attribute(s, args[0], N_state)))
        return leave(s, Py_None);
    return LEAVE_TO_PYTHON(s);
}

const Definition refusal_definition = {"refusal", refusal, {"REACHABLE"}};

enum { PENDING };

static PyObject *deliver(PARAMETERS)
{
    ENTER(s);
    if (!HAS_ARGUMENTS(2))
        return LEAVE_TO_PYTHON(s);
    STATUS(s, append_to(args[0], N__mailbox, args[1]));
    PyObject *wake = attribute(s, args[0], N__wake);
    if (wake != Py_None && attribute(s, wake, N__value) == constants_of(self)[PENDING]) {
        PyObject *sim = attribute(s, wake, N_env);
        assign(s, wake, N__value, Py_None);
        STATUS(s, append_to(sim, N__ready, wake));
    }
    return leave(s, Py_None);
}

const Definition deliver_definition = {"deliver", deliver, {"PENDING"}};

enum { CONTEXT };

static PyObject *take(PARAMETERS)
{
    ENTER(s);
    if (!HAS_ARGUMENTS(3))
        return LEAVE_TO_PYTHON(s);
    PyObject *agent = args[0], *process = args[1], *context = args[2];
    PyObject *mailbox = attribute(s, agent, N__mailbox), *sim = attribute(s, agent, N_sim);
    PyObject *message = OBJECT(s, popleft(mailbox)), *now = attribute(s, sim, N__now);
    PyObject *sequence = attribute(s, attribute(s, sim, N_telemetry), N__sequence);
    assign(s, agent, N__handling, message);
    assign(s, agent, N__began, OBJECT(s, PyTuple_Pack(2, now, sequence)));
    PyObject *id = attribute(s, message, N_correlation_id);
    if (!is_true(s, id))
        id = attribute(s, context, N_correlation_id);
    PyObject *former_id = attribute(s, context_of(s, process), N_correlation_id);
    if (STATUS(s, PyObject_RichCompareBool(former_id, id, Py_NE))) {
        PyObject *changed = CALL(s, constants_of(self)[CONTEXT], attribute(s, context, N_node), id,
                                 attribute(s, context, N_span_id), attribute(s, context, N_owner));
        assign(s, process, N_context, changed);
    }
    assign(s, process, N_cause, attribute(s, message, N_cause));
    return leave(s, message);
}

const Definition take_definition = {"_take", take, {"Context"}};

enum { ALARM, RING, ALIVE };

/* The usual case: a running agent, and a float or an int that ends in the future. */
static PyObject *after(PARAMETERS)
{
    ENTER(s);
    if (!HAS_ARGUMENTS(3) || !(PyFloat_CheckExact(args[1]) || PyLong_CheckExact(args[1]))
        || !PyCallable_Check(args[2]))
        return LEAVE_TO_PYTHON(s);
    PyObject *const *constants = constants_of(self);
    PyObject *agent = args[0], *sim = attribute(s, agent, N_sim), *time = NULL;
    PyObject *setter = running_on(s, attribute(s, sim, N_telemetry));
    PyObject *context = context_of(s, setter);
    if (has_ended(s, context)
        || !contains(s, constants[ALIVE], attribute(s, agent, N_state))
        || !STATUS(s, time_after(sim, args[1], &time)))
        return LEAVE_TO_PYTHON(s);
    time = own(s, time);
    PyObject *life = attribute(s, agent, N__life);
    PyObject *timer = OBJECT(s, new_instance(constants[ALARM]));
    assign(s, timer, N_env, sim);
    assign(s, timer, N__value, Py_None);
    assign(s, timer, N__waiter, constants[RING]);
    assign(s, timer, N__call, args[2]);
    assign(s, timer, N__agent, agent);
    assign(s, timer, N__life, life);
    assign(s, timer, N__context, context);
    assign(s, timer, N_cause, attribute(s, setter, N_cause));
    METHOD(s, N_schedule_at, sim, timer, time);
    put(s, attribute(s, life, N_timers), timer, Py_None);
    return leave(s, timer);
}

const Definition after_definition = {"after", after, {"Alarm", "ring", "ALIVE"}};

static PyObject *running_life(PARAMETERS)
{
    ENTER(s);
    if (!HAS_ARGUMENTS(1))
        return LEAVE_TO_PYTHON(s);
    PyObject *agent = args[0], *bus = attribute(s, attribute(s, agent, N_sim), N_telemetry);
    PyObject *owner = attribute(s, context_of(s, running_on(s, bus)), N_owner);
    int is_own = owner != Py_None && attribute(s, owner, N_holder) == agent;
    return leave(s, is_own ? owner : attribute(s, agent, N__life));
}

const Definition running_life_definition = {"_running_life", running_life, {NULL}};

/* The usual case: there is nothing to refuse. */
static PyObject *refuse_if_down(PARAMETERS)
{
    ENTER(s);
    if (!HAS_ARGUMENTS(2))
        return LEAVE_TO_PYTHON(s);
    PyObject *agent = args[0], *bus = attribute(s, attribute(s, agent, N_sim), N_telemetry);
    if (has_ended(s, context_of(s, running_on(s, bus)))
        || !is_true(s, METHOD(s, N__is_running, agent)))
        return LEAVE_TO_PYTHON(s);
    return leave(s, Py_None);
}

const Definition refuse_if_down_definition = {"_refuse_if_down", refuse_if_down, {NULL}};
