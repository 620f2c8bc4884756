/* `first_numbers` of `simulation/streams.py`.
 *
 * Python's generator is the Mersenne Twister (Matsumoto and Nishimura, ACM TOMACS 8(1), 1998, with
 * their initialisation of 2002). Python promises that `random` gives the same numbers for a seed in
 * all versions. This code saves the work that no seed changes, and the outputs that are not wanted.
 */
#include "scope.h"

enum { WORDS = 624, MIDDLE = 397, SEED_WORDS = 4 };

/* Each number takes two outputs, and later outputs depend on earlier ones. */
#define MOST_NUMBERS ((WORDS - MIDDLE) / 2)

static inline uint32_t scrambled(uint32_t word, uint32_t factor)
{
    return (word ^ (word >> 30)) * factor;
}

/* Return the state into which every seed is mixed. */
static const uint32_t *unseeded_state(void)
{
    static uint32_t state[WORDS];
    if (!state[0]) {
        state[0] = 19650218;
        for (uint32_t i = 1; i < WORDS; i++)
            state[i] = scrambled(state[i - 1], 1812433253) + i;
    }
    return state;
}

/* Each of the two passes goes round the state, and ends at word 1. */
static void seed_state(uint32_t *state, const uint32_t *seed)
{
    const uint32_t *unseeded = unseeded_state(), first = 1664525, second = 1566083941;
    uint32_t word = unseeded[0], terms[SEED_WORDS];
    for (uint32_t i = 0; i < SEED_WORDS; i++)
        terms[i] = seed[i] + i;
    for (uint32_t i = 1; i < WORDS; i++)
        word = state[i] = (unseeded[i] ^ scrambled(word, first)) + terms[(i - 1) % SEED_WORDS];
    word = state[1] = (state[1] ^ scrambled(word, first)) + terms[(WORDS - 1) % SEED_WORDS];
    for (uint32_t i = 2; i < WORDS; i++)
        word = state[i] = (state[i] ^ scrambled(word, second)) - i;
    state[1] = (state[1] ^ scrambled(word, second)) - 1;
    state[0] = 0x80000000;
}

static uint32_t output(const uint32_t *state, int place)
{
    uint32_t joined = (state[place] & 0x80000000) | (state[place + 1] & 0x7fffffff);
    uint32_t word = state[place + MIDDLE] ^ (joined >> 1) ^ (joined & 1 ? 0x9908b0df : 0);
    word ^= word >> 11;
    word ^= (word << 7) & 0x9d2c5680;
    word ^= (word << 15) & 0xefc60000;
    return word ^ (word >> 18);
}

/* The usual case: a seed of four words, as nearly all from `stream_seed` are. */
static PyObject *first_numbers(PARAMETERS)
{
    ENTER(s);
    long long count = 0, top = 0;
    if (!HAS_ARGUMENTS(2) || !PyLong_CheckExact(args[0]) || !as_integer(args[1], &count)
        || count < 0 || count > MOST_NUMBERS)
        return LEAVE_TO_PYTHON(s);
    uint32_t seed[SEED_WORDS], state[WORDS];
    PyObject *rest = args[0], *bits = OBJECT(s, PyLong_FromLong(32));
    for (int i = 0; i < SEED_WORDS - 1 && !s->failed; i++) {
        seed[i] = (uint32_t)PyLong_AsUnsignedLongMask(rest);
        rest = OBJECT(s, PyNumber_Rshift(rest, bits));
    }
    if (s->failed || !as_integer(rest, &top) || top < 1 || top > UINT32_MAX)
        return LEAVE_TO_PYTHON(s);
    seed[SEED_WORDS - 1] = (uint32_t)top;
    seed_state(state, seed);
    double numbers[MOST_NUMBERS];
    for (int i = 0; i < count; i++) { /* 27 and 26 bits make the 53 of a float */
        uint64_t high = output(state, 2 * i) >> 5, low = output(state, 2 * i + 1) >> 6;
        numbers[i] = (double)(high << 26 | low) / (double)(1ULL << 53);
    }
    Py_ssize_t size = (Py_ssize_t)(count * sizeof(double));
    return leave(s, OBJECT(s, PyBytes_FromStringAndSize((const char *)numbers, size)));
}

const Definition first_numbers_definition = {"first_numbers", first_numbers, {NULL}};
