/* The extension module: the type of compiled functions, and the cache of attribute locations. */
#include "core.h"

#include <stddef.h>
#include <structmember.h>

PyObject *names[NAME_COUNT];
Location locations[CACHED_CLASSES][NAME_COUNT];
PyObject *deque_class;
DequeMethod deque_append, deque_popleft;

/* -- Attributes ------------------------------------------------------------------------------ */

/* Return the offset of an attribute that is in `__slots__` and that nothing overrides, or 0. */
static unsigned short offset_of(PyTypeObject *type, Name name)
{
    PyObject *found = _PyType_Lookup(type, names[name]); /* borrowed; sets no exception */
    if (!found || !Py_IS_TYPE(found, &PyMemberDescr_Type)
        || !PyType_IsSubtype(type, PyDescr_TYPE(found))
        || type->tp_getattro != PyObject_GenericGetAttr)
        return 0;
    const PyMemberDef *member = ((PyMemberDescrObject *)found)->d_member;
    int is_plain = member->type == T_OBJECT_EX && !member->flags && member->offset <= USHRT_MAX;
    return is_plain ? (unsigned short)member->offset : 0;
}

/* Add the location of an attribute to the cache. */
void locate(PyTypeObject *type, Name name)
{
    unsigned int version = type->tp_version_tag; /* 0 until the first lookup after a change */
    Location *entry = &locations[version % CACHED_CLASSES][name];
    if (!version || entry->version == version)
        return;
    Py_INCREF(type); /* the lookup compares keys, which can run Python code */
    unsigned short offset = offset_of(type, name);
    *entry = (Location){version, offset, type->tp_setattro == PyObject_GenericSetAttr ? offset : 0};
    Py_DECREF(type);
}

PyObject *get_slowly(PyObject *object, Name name)
{
    locate(Py_TYPE(object), name);
    return PyObject_GetAttr(object, names[name]);
}

int set_slowly(PyObject *object, Name name, PyObject *value)
{
    locate(Py_TYPE(object), name);
    return PyObject_SetAttr(object, names[name], value);
}

/* -- Queues ---------------------------------------------------------------------------------- */

/* Find a method of `deque`, which must take its arguments as `flags` say. */
static int find_method(DequeMethod *method, Name name, int flags)
{
    PyObject *found = PyObject_GetAttr(deque_class, names[name]);
    if (!found)
        return -1;
    if (!Py_IS_TYPE(found, &PyMethodDescr_Type) || (PyObject *)PyDescr_TYPE(found) != deque_class
        || ((PyMethodDescrObject *)found)->d_method->ml_flags != flags) {
        Py_DECREF(found);
        PyErr_Format(PyExc_ImportError, "deque.%U has an unknown signature", names[name]);
        return -1;
    }
    *method = (DequeMethod){found, ((PyMethodDescrObject *)found)->d_method->ml_meth};
    return 0;
}

/* queue.name(argument), or queue.name() for NULL; fastest if `queue` inherits it from `deque`. */
PyObject *call_queue(PyObject *queue, Name name, const DequeMethod *inherited, PyObject *argument)
{
    PyTypeObject *type = Py_TYPE(queue);
    if ((PyObject *)type->tp_base == deque_class && type->tp_getattro == PyObject_GenericGetAttr
        && type->tp_dictoffset && _PyType_Lookup(type, names[name]) == inherited->descriptor) {
        PyObject *own = PyObject_GenericGetDict(queue, NULL);
        int is_replaced = own ? PyDict_Contains(own, names[name]) : -1;
        Py_XDECREF(own);
        if (is_replaced <= 0) /* an object can change its class only to one of the same layout */
            return is_replaced ? NULL : inherited->call(queue, argument);
    }
    PyObject *args[] = {queue, argument};
    return PyObject_VectorcallMethod(names[name], args, argument ? 2 : 1, NULL);
}

/* -- Compiled functions ---------------------------------------------------------------------- */

#define AS_ADDRESS(name) &name##_definition,
static const Definition *const definitions[] = {DEFINITIONS(AS_ADDRESS)};

/* There is no `tp_clear`, so that no field ever becomes NULL. As with a tuple, every reference
 * cycle also passes through a mutable object, where the garbage collector breaks it. */
static int function_traverse(PyObject *object, visitproc visit, void *arg)
{
    Function *self = (Function *)object;
    Py_VISIT(self->python);
    Py_VISIT(self->dict);
    for (int i = 0; i < MAX_CONSTANTS; i++)
        Py_VISIT(self->constants[i]);
    return 0;
}

static void function_dealloc(PyObject *object)
{
    Function *self = (Function *)object;
    PyObject_GC_UnTrack(object);
    if (self->weak_references)
        PyObject_ClearWeakRefs(object);
    Py_XDECREF(self->python);
    Py_XDECREF(self->dict);
    for (int i = 0; i < MAX_CONSTANTS; i++)
        Py_XDECREF(self->constants[i]);
    PyObject_GC_Del(object);
}

/* An instance gets a bound method. The class shows the Python function, for `help` and mocks. */
static PyObject *function_get(PyObject *self, PyObject *instance, PyObject *Py_UNUSED(cls))
{
    if (!instance || instance == Py_None)
        return Py_NewRef(((Function *)self)->python);
    return PyMethod_New(self, instance);
}

/* `copy` and `pickle` refer to the function by its name, as they do for a Python function. */
static PyObject *function_reduce(PyObject *self, PyObject *Py_UNUSED(nothing))
{
    return PyObject_GetAttrString(((Function *)self)->python, "__qualname__");
}

/* The same as calling the function itself, but the interpreter has a shortcut for built-ins. */
static PyObject *function_call(PyObject *self, PyObject *const *args, Py_ssize_t count,
                               PyObject *keywords)
{
    return ((Function *)self)->call(self, args, (size_t)count, keywords);
}

static PyMethodDef function_methods[] = {
    {"__reduce__", function_reduce, METH_NOARGS, NULL},
    {"call", (PyCFunction)(void (*)(void))function_call, METH_FASTCALL | METH_KEYWORDS, NULL},
    {0},
};

static PyGetSetDef function_properties[] = {
    {"__dict__", PyObject_GenericGetDict, NULL, NULL, NULL},
    {0},
};

PyTypeObject FunctionType = {
    PyVarObject_HEAD_INIT(NULL, 0)
    .tp_name = "foundation_lab._core._compiled.Function",
    .tp_basicsize = sizeof(Function),
    .tp_flags = Py_TPFLAGS_DEFAULT | Py_TPFLAGS_HAVE_GC | Py_TPFLAGS_HAVE_VECTORCALL
                | Py_TPFLAGS_METHOD_DESCRIPTOR | Py_TPFLAGS_DISALLOW_INSTANTIATION,
    .tp_vectorcall_offset = offsetof(Function, call),
    .tp_dictoffset = offsetof(Function, dict),
    .tp_weaklistoffset = offsetof(Function, weak_references),
    .tp_call = PyVectorcall_Call,
    .tp_descr_get = function_get,
    .tp_traverse = function_traverse,
    .tp_dealloc = function_dealloc,
    .tp_methods = function_methods,
    .tp_getset = function_properties,
};

static PyObject *new_function(const Definition *definition, PyObject *python, PyObject *constants)
{
    Function *self = PyObject_GC_New(Function, &FunctionType);
    if (!self)
        return NULL;
    self->call = definition->call;
    self->python = Py_NewRef(python);
    self->dict = self->weak_references = NULL;
    memset(self->constants, 0, sizeof self->constants);
    for (int i = 0; i < MAX_CONSTANTS && definition->constants[i]; i++) {
        self->constants[i] = PyMapping_GetItemString(constants, definition->constants[i]);
        if (!self->constants[i]) {
            Py_DECREF(self);
            return NULL;
        }
    }
    PyObject_GC_Track(self);
    return (PyObject *)self;
}

/* -- The module ------------------------------------------------------------------------------ */

static PyObject *function(PyObject *Py_UNUSED(module), PyObject *args)
{
    const char *name;
    PyObject *python, *constants;
    if (!PyArg_ParseTuple(args, "sO!O", &name, &PyFunction_Type, &python, &constants))
        return NULL;
    for (size_t i = 0; i < sizeof definitions / sizeof *definitions; i++)
        if (!strcmp(name, definitions[i]->name))
            return new_function(definitions[i], python, constants);
    return PyErr_Format(PyExc_LookupError, "the compiled core has no function %s", name);
}

/* Whether `Py_Finalize` has run. Objects and version tags in global variables are then invalid. */
static int is_finalized;

static void note_finalization(void)
{
    is_finalized = 1;
}

/* Set the global variables. They stay until the process ends. */
static int set_globals(void)
{
    if (Py_AtExit(note_finalization) < 0) {
        PyErr_SetString(PyExc_ImportError, "the interpreter has too many exit functions");
        return -1;
    }
#define AS_TEXT(name) #name,
    static const char *const texts[] = {NAMES(AS_TEXT)};
    for (int i = 0; i < NAME_COUNT; i++)
        if (!(names[i] = PyUnicode_InternFromString(texts[i])))
            return -1;
    PyObject *collections = PyImport_ImportModule("_collections");
    if (!collections)
        return -1;
    int found = (deque_class = PyObject_GetAttrString(collections, "deque"))
                && !find_method(&deque_append, N_append, METH_O)
                && !find_method(&deque_popleft, N_popleft, METH_NOARGS);
    Py_DECREF(collections);
    return found ? 0 : -1;
}

static int execute(PyObject *module)
{
    if (PyInterpreterState_Get() != PyInterpreterState_Main()) {
        PyErr_SetString(PyExc_ImportError, "it does not support subinterpreters");
        return -1;
    }
    if (is_finalized) {
        PyErr_SetString(PyExc_ImportError, "it does not support a restarted interpreter");
        return -1;
    }
    if ((!deque_popleft.call && set_globals() < 0) || PyType_Ready(&FunctionType) < 0)
        return -1;
    return PyModule_AddStringConstant(module, "CHECKSUM", Py_STRINGIFY(CHECKSUM));
}

static PyMethodDef methods[] = {
    {"function", function, METH_VARARGS,
     "function(name, python, constants, /)\n--\n\nReturn the compiled version of a function."},
    {0},
};

static PyModuleDef_Slot steps[] = {{Py_mod_exec, execute}, {0}};

static PyModuleDef module_definition = {
    PyModuleDef_HEAD_INIT,
    .m_name = "foundation_lab._core._compiled",
    .m_methods = methods,
    .m_slots = steps,
};

PyMODINIT_FUNC PyInit__compiled(void)
{
    return PyModuleDef_Init(&module_definition);
}
