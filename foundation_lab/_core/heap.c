/* The heap of future events, `EventQueue.later`. Python code uses `heapq` on the same list, and
 * both leave the entries in the same order. Entries only ever swap places, so the list is valid
 * whenever a comparison runs Python code. */
#include "core.h"

/* Read a rank of any usual priority; return 0 for any other object. */
static inline int as_rank(PyObject *object, long long *rank)
{
    int overflow = 1;
    if (PyLong_CheckExact(object))
        *rank = PyLong_AsLongLongAndOverflow(object, &overflow);
    return !overflow;
}

/* heap[i] < heap[j]. On success the size of the heap is unchanged. */
static inline int is_before(PyObject *heap, Py_ssize_t i, Py_ssize_t j)
{
    PyObject *first = PyList_GET_ITEM(heap, i), *second = PyList_GET_ITEM(heap, j);
    if (is_entry(first) && is_entry(second)) {
        PyObject *s = PyTuple_GET_ITEM(first, 0), *t = PyTuple_GET_ITEM(second, 0);
        if (PyFloat_CheckExact(s) && PyFloat_CheckExact(t)) {
            if (PyFloat_AS_DOUBLE(s) < PyFloat_AS_DOUBLE(t))
                return 1;
            if (PyFloat_AS_DOUBLE(s) > PyFloat_AS_DOUBLE(t))
                return 0;
            PyObject *rank = PyTuple_GET_ITEM(first, 1), *other = PyTuple_GET_ITEM(second, 1);
            long long a = 0, b = 0;
            if (PyFloat_AS_DOUBLE(s) == PyFloat_AS_DOUBLE(t) && as_rank(rank, &a)
                && as_rank(other, &b) && a != b)
                return a < b;
        }
    }
    Py_ssize_t size = PyList_GET_SIZE(heap);
    Py_INCREF(first);
    Py_INCREF(second);
    int before = PyObject_RichCompareBool(first, second, Py_LT);
    Py_DECREF(first);
    Py_DECREF(second);
    if (before >= 0 && PyList_GET_SIZE(heap) != size) {
        PyErr_SetString(PyExc_RuntimeError, "the event queue changed size during a comparison");
        return -1;
    }
    return before;
}

static inline void swap(PyObject *heap, Py_ssize_t i, Py_ssize_t j)
{
    PyObject *entry = PyList_GET_ITEM(heap, i);
    PyList_SET_ITEM(heap, i, PyList_GET_ITEM(heap, j));
    PyList_SET_ITEM(heap, j, entry);
}

/* Move an entry towards the root while it comes before its parent. */
static int rise(PyObject *heap, Py_ssize_t index)
{
    for (; index > 0; index = (index - 1) / 2) {
        int before = is_before(heap, index, (index - 1) / 2);
        if (before <= 0)
            return before;
        swap(heap, index, (index - 1) / 2);
    }
    return 0;
}

/* Move the root down to a leaf, always past the earlier child, and then up to its place. */
static int sink(PyObject *heap)
{
    Py_ssize_t size = PyList_GET_SIZE(heap), index = 0;
    while (index < size / 2) {
        Py_ssize_t left = 2 * index + 1;
        int goes_left = left + 1 == size ? 1 : is_before(heap, left, left + 1);
        if (goes_left < 0)
            return -1;
        swap(heap, index, left + !goes_left);
        index = left + !goes_left;
    }
    return rise(heap, index);
}

/* An entry that has left a heap, filled with None: reuse is much cheaper than a new tuple. */
static PyObject *spare;

static inline void replace(PyObject *entry, Py_ssize_t index, PyObject *item)
{
    PyObject *old = PyTuple_GET_ITEM(entry, index);
    PyTuple_SET_ITEM(entry, index, Py_NewRef(item));
    Py_DECREF(old);
}

/* (time, rank, event) */
static inline PyObject *new_entry(PyObject *time, PyObject *rank, PyObject *event)
{
    PyObject *entry = spare;
    if (!entry || Py_REFCNT(entry) != 1) /* `gc.get_objects` may have found it */
        return PyTuple_Pack(3, time, rank, event);
    spare = NULL;
    replace(entry, 0, time);
    replace(entry, 1, rank);
    replace(entry, 2, event);
    if (!PyObject_GC_IsTracked(entry)) /* the collector drops tuples of plain values */
        PyObject_GC_Track(entry);
    return entry;
}

/* heappush(heap, (time, rank, event)) */
int heap_push(PyObject *heap, PyObject *time, PyObject *rank, PyObject *event)
{
    if (!PyList_Check(heap)) {
        PyErr_SetString(PyExc_TypeError, "the event queue is not a list");
        return -1;
    }
    PyObject *entry = new_entry(time, rank, event);
    if (!entry)
        return -1;
    int status = PyList_Append(heap, entry);
    Py_DECREF(entry);
    return status < 0 ? -1 : rise(heap, PyList_GET_SIZE(heap) - 1);
}

/* heappop(heap), for a list that is not empty */
PyObject *heap_pop(PyObject *heap)
{
    Py_ssize_t last = PyList_GET_SIZE(heap) - 1;
    swap(heap, 0, last);
    PyObject *entry = PyList_GET_ITEM(heap, last);
    Py_SET_SIZE(heap, last); /* the list's reference to the entry is now ours */
    if (sink(heap) < 0)
        Py_CLEAR(entry);
    return entry;
}

/* Release an entry whose form was checked. An exception to rule 1. */
void release_entry(PyObject *entry)
{
    /* From Python 3.14 on, a tuple remembers its hash. */
    if (PY_VERSION_HEX >= 0x030E0000 || spare || Py_REFCNT(entry) != 1) {
        Py_DECREF(entry);
        return;
    }
    PyObject *items[3];
    for (int i = 0; i < 3; i++) {
        items[i] = PyTuple_GET_ITEM(entry, i);
        PyTuple_SET_ITEM(entry, i, Py_NewRef(Py_None));
    }
    spare = entry;
    for (int i = 2; i >= 0; i--)
        Py_DECREF(items[i]);
}

/* next(counter) */
PyObject *next_rank(PyObject *counter)
{
    iternextfunc next = Py_TYPE(counter)->tp_iternext;
    PyObject *rank = next ? next(counter) : NULL;
    if (!rank && !PyErr_Occurred())
        PyErr_SetString(PyExc_TypeError, "the counter of events is not an endless iterator");
    return rank;
}

/* Set `time` to env._now + delay and return 1 if that is in the future; otherwise set it to NULL,
 * and return 0 or -1. */
int time_after(PyObject *env, PyObject *delay, PyObject **time)
{
    PyObject *now = get(env, N__now);
    int is_later = -1;
    *time = NULL;
    if (!now)
        return -1;
    if (PyFloat_CheckExact(now) && PyFloat_CheckExact(delay)) {
        if ((*time = PyFloat_FromDouble(PyFloat_AS_DOUBLE(now) + PyFloat_AS_DOUBLE(delay))))
            is_later = PyFloat_AS_DOUBLE(*time) > PyFloat_AS_DOUBLE(now);
    } else if ((*time = PyNumber_Add(now, delay))) {
        is_later = PyObject_RichCompareBool(*time, now, Py_GT);
    }
    Py_DECREF(now);
    if (is_later <= 0)
        Py_CLEAR(*time);
    return is_later;
}
