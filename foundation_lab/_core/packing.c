/* `packed`, `clear_for_reuse` and `append_bytes` of `recording/storage/columns.py`. */
#include "core.h"

/* Every `width`th item of a list from `place` on, with the other arguments of `packed`. */
typedef struct {
    PyObject *values, *null, *codebook;
    Py_ssize_t place, width, count;
} Column;

/* Store the number of a row. Return 0 if only `struct.pack` can convert or refuse it. */
static inline Py_ALWAYS_INLINE int store(char *bytes, Py_ssize_t row, Py_UCS4 typecode,
                                         PyObject *value)
{
#define STORE(type, number) \
    (memcpy(bytes + row * sizeof(type), &(type){(type)(number)}, sizeof(type)), 1)

    long long number = value == Py_True;
    if (typecode == 'd' && PyFloat_CheckExact(value))
        return STORE(double, PyFloat_AS_DOUBLE(value));
    if (!as_integer(value, &number) && !PyBool_Check(value)) {
        int overflow = 1;
        if (PyLong_CheckExact(value))
            number = PyLong_AsLongLongAndOverflow(value, &overflow);
        if (overflow)
            return 0;
    }
    switch (typecode) {
    case 'd':
        return -(1LL << 53) <= number && number <= (1LL << 53) && STORE(double, number);
    case 'q':
        return STORE(long long, number);
    case 'I':
        return 0 <= number && number <= UINT_MAX && STORE(unsigned int, number);
    case 'H':
        return 0 <= number && number <= USHRT_MAX && STORE(unsigned short, number);
    default:
        return SCHAR_MIN <= number && number <= SCHAR_MAX && STORE(signed char, number);
    }
}

/* Return 1, or 0 for an unusual value. No Python code runs, so the list cannot change. */
static inline Py_ALWAYS_INLINE int store_numbers(const Column column, char *bytes, Py_UCS4 typecode)
{
    for (Py_ssize_t row = 0; row < column.count; row++) {
        PyObject *value = PyList_GET_ITEM(column.values, column.place + row * column.width);
        if (!store(bytes, row, typecode, value == Py_None ? column.null : value))
            return 0;
    }
    return 1;
}

/* codebook[text], without the call of `__getitem__` that each subclass of `dict` makes */
static inline PyObject *code_of(PyObject *codebook, PyObject *text)
{
    if (!PyDict_Check(codebook))
        return PyObject_GetItem(codebook, text);
    return PyDict_Type.tp_as_mapping->mp_subscript(codebook, text);
}

/* Return 1, 0 or -1. The codebook runs Python code for a new string, and assigns the same codes
 * if the Python function repeats the work. */
static int store_codes(const Column column, char *bytes)
{
    PyObject *text = NULL, *code = NULL;
    Py_ssize_t size = PyList_GET_SIZE(column.values);
    int stored = 1;
    for (Py_ssize_t row = 0; stored > 0 && row < column.count; row++) {
        PyObject *value = PyList_GET_ITEM(column.values, column.place + row * column.width);
        if (value != text) {
            Py_XSETREF(text, Py_NewRef(value));
            Py_XDECREF(code);
            code = text == Py_None ? Py_NewRef(column.null) : code_of(column.codebook, text);
        }
        stored = code ? PyList_GET_SIZE(column.values) == size && store(bytes, row, 'I', code) : -1;
    }
    Py_XDECREF(text);
    Py_XDECREF(code);
    return stored;
}

/* Return the size of a number, or 0 for a type that is not compiled. */
static Py_ssize_t size_of(Py_UCS4 typecode)
{
    switch (typecode) {
    case 'd': return sizeof(double);
    case 'q': return sizeof(long long);
    case 'I': return sizeof(unsigned int);
    case 'H': return sizeof(unsigned short);
    case 'b': return sizeof(signed char);
    default: return 0;
    }
}

static int store_all(const Column column, char *bytes, Py_UCS4 typecode)
{
    if (column.codebook != Py_None)
        return typecode == 'I' ? store_codes(column, bytes) : 0;
    switch (typecode) { /* the compiler makes a loop for each type */
    case 'd': return store_numbers(column, bytes, 'd');
    case 'q': return store_numbers(column, bytes, 'q');
    case 'I': return store_numbers(column, bytes, 'I');
    case 'H': return store_numbers(column, bytes, 'H');
    default: return store_numbers(column, bytes, 'b');
    }
}

static PyObject *packed(PyObject *self, PyObject *const *args, size_t flags, PyObject *keywords)
{
    long long place = 0, width = 0;
    if (PyVectorcall_NARGS(flags) != 6 || keywords || !PyList_CheckExact(args[0])
        || !as_integer(args[1], &place) || !as_integer(args[2], &width)
        || !PyUnicode_CheckExact(args[3]) || PyUnicode_GET_LENGTH(args[3]) != 1)
        return call_python(self, args, flags, keywords);
    Py_UCS4 typecode = PyUnicode_READ_CHAR(args[3], 0);
    Py_ssize_t size = PyList_GET_SIZE(args[0]);
    if (!size_of(typecode) || place < 0 || place >= size || width < 1 || width > size
        || size > PY_SSIZE_T_MAX / size_of(typecode))
        return call_python(self, args, flags, keywords);
    Column column = {args[0], args[4], args[5], (Py_ssize_t)place, (Py_ssize_t)width,
                     (Py_ssize_t)((size - place - 1) / width + 1)};
    PyObject *bytes = PyBytes_FromStringAndSize(NULL, column.count * size_of(typecode));
    if (!bytes)
        return NULL;
    int stored = 0;
    if (PyList_GET_SIZE(column.values) == size)
        stored = store_all(column, PyBytes_AS_STRING(bytes), typecode);
    if (stored > 0)
        return bytes;
    Py_DECREF(bytes);
    return stored ? NULL : call_python(self, args, flags, keywords);
}

const Definition packed_definition = {"packed", packed, {NULL}};

static PyObject *clear_for_reuse(PyObject *self, PyObject *const *args, size_t flags,
                                 PyObject *keywords)
{
    if (PyVectorcall_NARGS(flags) != 1 || keywords || !PyList_CheckExact(args[0]))
        return call_python(self, args, flags, keywords);
    /* Releasing a plain value runs no Python code. A finalizer, which might append to the list,
     * runs only in `list.clear`, when the list is empty. */
    PyObject *list = args[0];
    for (Py_ssize_t last = PyList_GET_SIZE(list) - 1; last >= 0; last--) {
        PyObject *item = PyList_GET_ITEM(list, last);
        if (Py_REFCNT(item) == 1 && !PyFloat_CheckExact(item) && !PyLong_CheckExact(item)
            && !PyUnicode_CheckExact(item))
            return call_python(self, args, flags, keywords);
        Py_SET_SIZE(list, last);
        Py_DECREF(item);
    }
    Py_RETURN_NONE;
}

const Definition clear_for_reuse_definition = {"clear_for_reuse", clear_for_reuse, {NULL}};

/* From this size on, allocators move a buffer without copying it. */
#define LARGE (1 << 25)

static PyObject *append_bytes(PyObject *self, PyObject *const *args, size_t flags,
                              PyObject *keywords)
{
    if (PyVectorcall_NARGS(flags) != 2 || keywords || !PyByteArray_CheckExact(args[0])
        || !PyBytes_CheckExact(args[1]))
        return call_python(self, args, flags, keywords);
    PyObject *buffer = args[0];
    Py_ssize_t size = PyByteArray_GET_SIZE(buffer), added = PyBytes_GET_SIZE(args[1]);
    if (size >= LARGE || added >= LARGE || size + added < ((PyByteArrayObject *)buffer)->ob_alloc)
        return status_of(PySequence_InPlaceConcat(buffer, args[1])) ? NULL : Py_NewRef(Py_None);
    /* Resizing runs no Python code. Removing less than half keeps the capacity, and cannot fail. */
    if (PyByteArray_Resize(buffer, size + added + size / 4 * 3)
        || PyByteArray_Resize(buffer, size + added))
        return NULL;
    memcpy(PyByteArray_AS_STRING(buffer) + size, PyBytes_AS_STRING(args[1]), added);
    Py_RETURN_NONE;
}

const Definition append_bytes_definition = {"append_bytes", append_bytes, {NULL}};
