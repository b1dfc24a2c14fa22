/* SPDX-License-Identifier: Apache-2.0 */
/*
 * base.h: used by every folder: error codes, owned and borrowed bytes, assertions, memory, checksums, byte order and
 * log lines.
 *
 * Invariants
 *  1. Every function that can fail returns an enum err (0 = success). Results are returned through pointers, which stay
 *     untouched on failure.
 *  2. Assertions find mistakes in our own code and stay active in release builds. Everything that comes from outside
 *     the process is checked and reported as an error.
 *  3. Running out of memory ends the process (docs/decisions/0001): mem_* never return NULL. Raft is built to survive a
 *     crashed node, but not a half-applied entry.
 *  4. The only global state is the log sink and the log level. Both are set once, before the first thread starts.
 */
#ifndef HOLDFAST_BASE_H
#define HOLDFAST_BASE_H

#include <inttypes.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define MUST_USE                         __attribute__((warn_unused_result))
#define PRINTF_LIKE(format_at, first_at) __attribute__((format(printf, format_at, first_at)))
#define RARE                             __attribute__((noinline)) /* keeps a function out of a hot caller */
#define NO_RETURN                        _Noreturn
#define UNUSED(x)                        ((void)(x))
#define ARRAY_COUNT(a)                   (sizeof(a) / sizeof((a)[0]))

/* The struct of this type whose member `pointer` points to. */
#define CONTAINER_OF(pointer, type, member) ((type *)(void *)((uint8_t *)(pointer)-offsetof(type, member)))

/* ---- the lesser and the greater of two numbers ------------------------------------------------- */

/* MIN and MAX evaluate each argument once. The result has the type of a + b, and is not a constant expression. */
#define MIN(a, b) MIN_MAX_FUNCTION(min, (a) + (b))(a, b)
#define MAX(a, b) MIN_MAX_FUNCTION(max, (a) + (b))(a, b)

/* clang-format off */
#define MIN_MAX_FUNCTION(name, sum) \
    _Generic((sum), int: name##_int, long: name##_long, long long: name##_llong, double: name##_double, \
             unsigned: name##_uint, unsigned long: name##_ulong, unsigned long long: name##_ullong)
#define MIN_MAX_DEFINE(suffix, type) \
    static inline type min_##suffix(type a, type b) { return a < b ? a : b; } \
    static inline type max_##suffix(type a, type b) { return a > b ? a : b; }
MIN_MAX_DEFINE(int, int)
MIN_MAX_DEFINE(long, long)
MIN_MAX_DEFINE(llong, long long)
MIN_MAX_DEFINE(double, double)
MIN_MAX_DEFINE(uint, unsigned)
MIN_MAX_DEFINE(ulong, unsigned long)
MIN_MAX_DEFINE(ullong, unsigned long long)
/* clang-format on */

/* ---- errors ---------------------------------------------------------------------------------- */

/* Code and text for operators. src/api maps errors to etcd's texts and gRPC codes. The audit log shows the texts, and
 * relay_wire.c sends the names of the codes to other versions. So neither the texts nor the names may change. */
#define ERR_TABLE(X)                                                                      \
    X(OK, "ok")                                                                           \
    X(ERR_INVALID, "invalid argument")                                                    \
    X(ERR_NOT_FOUND, "not found")                                                         \
    X(ERR_TOO_LARGE, "too large")                                                         \
    X(ERR_TRUNCATED, "input ends too early")                                              \
    X(ERR_MALFORMED, "malformed input")                                                   \
    X(ERR_CHECKSUM, "checksum does not match")                                            \
    X(ERR_NEWER_FORMAT, "written by a newer version of holdfast")                         \
    X(ERR_IO, "input/output error")                                                       \
    X(ERR_DISK_FULL, "no space left on the disk")                                         \
    X(ERR_CORRUPT, "database file is corrupt")                                            \
    X(ERR_BUSY_FILE, "database file is locked by another process")                        \
    X(ERR_COLD, "a page is not cached")                                                   \
    X(ERR_IN_USE, "data directory is used by another process")                            \
    X(ERR_FOREIGN_WRITE, "database file was written by another process")                  \
    X(ERR_CONFIG, "configuration error")                                                  \
    X(ERR_ADDRESS, "address cannot be resolved or used")                                  \
    X(ERR_CLOSED, "connection closed")                                                    \
    X(ERR_PROTOCOL, "protocol violation")                                                 \
    X(ERR_VERSION, "no common protocol version")                                          \
    X(ERR_CLUSTER_MISMATCH, "member of another cluster")                                  \
    X(ERR_UNKNOWN_MEMBER, "not a member of this cluster")                                 \
    X(ERR_NO_CLUSTER, "there is no cluster to join yet")                                  \
    X(ERR_IDENTITY, "member name is bound to another identity")                           \
    X(ERR_OLDER_FILES, "its files are older than what the cluster has seen of it")        \
    X(ERR_CHANGE_PENDING, "another change of members is not finished")                    \
    X(ERR_CHANGED_SINCE, "the members have changed since they were looked at")            \
    X(ERR_ID_REUSED, "a member that was removed cannot come back under its old identity") \
    X(ERR_BAD_TRANSFEREE, "that member cannot take over the lead")                        \
    X(ERR_MEMBER_NOT_FOUND, "member not found")                                           \
    X(ERR_PEER_URL_EXISTS, "that peer address is a member's already")                     \
    X(ERR_MEMBER_URLS, "no peer address that could be dialled")                           \
    X(ERR_TOO_MANY_MEMBERS, "no room for another member")                                 \
    X(ERR_NOT_A_LEARNER, "that member votes already")                                     \
    X(ERR_LEARNER_NOT_READY, "that member is not in sync with the leader")                \
    X(ERR_UNHEALTHY, "no majority of the voters is alive")                                \
    X(ERR_NOT_ENOUGH_STARTED, "too few sound voters would be left")                       \
    X(ERR_MEMBER_NEEDED, "a partition would lose its majority without that member")       \
    X(ERR_REMOVED, "this node was removed from the cluster")                              \
    X(ERR_NO_LEADER, "no leader")                                                         \
    X(ERR_NOT_LEADER, "not the leader")                                                   \
    X(ERR_LEADER_CHANGED, "leader changed; the request was not carried out")              \
    X(ERR_TOO_FAR_BEHIND, "this node lacks too much of the log to answer")                \
    X(ERR_TIMEOUT, "timed out; the outcome is unknown")                                   \
    X(ERR_OVERLOAD, "too many requests")                                                  \
    X(ERR_STOPPED, "server stopped")                                                      \
    X(ERR_UNIMPLEMENTED, "not implemented")                                               \
    X(ERR_COMPACTED, "required revision has been compacted")                              \
    X(ERR_FUTURE_REVISION, "required revision is a future revision")                      \
    X(ERR_KEY_EMPTY, "key is not provided")                                               \
    X(ERR_KEY_NOT_FOUND, "key not found")                                                 \
    X(ERR_VALUE_PROVIDED, "value is provided")                                            \
    X(ERR_LEASE_PROVIDED, "lease is provided")                                            \
    X(ERR_LEASE_NOT_FOUND, "requested lease not found")                                   \
    X(ERR_INVALID_SORT, "invalid sort option")                                            \
    X(ERR_INVALID_COMPARE, "unknown result or target of a compare")                       \
    X(ERR_TOO_MANY_OPS, "too many operations")                                            \
    X(ERR_DUPLICATE_KEY, "duplicate key given in txn request")                            \
    X(ERR_LEASE_EXISTS, "lease already exists")                                           \
    X(ERR_LEASE_TTL_TOO_LARGE, "too large lease TTL")                                     \
    X(ERR_NO_SPACE_LEFT, "database space exceeded")                                       \
    X(ERR_NOT_AGREED, "some members run an older version that does not understand this")  \
    X(ERR_ANSWER_TOO_LARGE, "the answer is too large to be held whole")                   \
    X(ERR_USER_EMPTY, "user name is empty")                                               \
    X(ERR_USER_EXISTS, "user name already exists")                                        \
    X(ERR_USER_NOT_FOUND, "user name not found")                                          \
    X(ERR_ROLE_EMPTY, "role name is empty")                                               \
    X(ERR_ROLE_EXISTS, "role name already exists")                                        \
    X(ERR_ROLE_NOT_FOUND, "role name not found")                                          \
    X(ERR_ROLE_NOT_GRANTED, "role is not granted to the user")                            \
    X(ERR_PERMISSION_MISSING, "permission not given")                                     \
    X(ERR_PERMISSION_NOT_GRANTED, "permission is not granted to the role")                \
    X(ERR_PERMISSION_DENIED, "permission denied")                                         \
    X(ERR_NO_ROOT_USER, "root user does not exist")                                       \
    X(ERR_NO_ROOT_ROLE, "root user does not have root role")                              \
    X(ERR_AUTH_OFF, "authentication is not enabled")                                      \
    X(ERR_AUTH_MANAGEMENT, "invalid auth management")                                     \
    X(ERR_LOGIN_FAILED, "authentication failed, invalid user ID or password")             \
    X(ERR_TOKEN_INVALID, "invalid auth token")                                            \
    X(ERR_TOKEN_OLD, "revision of auth store is old")                                     \
    X(ERR_NO_PASSWORD, "the user has no password")                                        \
    X(ERR_NO_SIGNING_KEY, "this node has only a public key, and makes no tokens")         \
    X(ERR_AUTH_NAME, "invalid name of a user or role")                                    \
    X(ERR_PASSWORD_FORM, "invalid password")                                              \
    X(ERR_HASH_FORM, "invalid hash of a password")                                        \
    X(ERR_AUTH_FULL, "too many users, roles or permissions")                              \
    X(ERR_RIGHTS_CHANGED, "users or roles have changed since the request was checked")    \
    X(ERR_MOVED, "another group serves these keys; the request was not carried out")      \
    X(ERR_PREPARED, "a change over several groups holds this group")    /* lint-allow */  \
    X(ERR_ABORTED, "the change over several groups was given up")       /* lint-allow */  \
    X(ERR_DECIDED, "the change over several groups was decided before") /* lint-allow */  \
    X(ERR_LEASE_UNKNOWN_HERE, "this group does not know the lease yet")                   \
    X(ERR_LEASE_ELSEWHERE, "the lease has keys in other groups")                          \
    X(ERR_PARTITION_DOWN, "the partition is unavailable; the request was not executed")   \
    X(ERR_LEASE_SHARED, "the lease is shared by keys with a TTL")                         \
    X(ERR_NOT_A_NUMBER, "the value is no whole number")                                   \
    X(ERR_NUMBER_OVERFLOW, "the sum does not fit into 64 bits")                           \
    X(ERR_REPEATED, "the write has a receipt already")                                    \
    X(ERR_RECEIPT_DIFFERS, "the receipt is that of another request")                      \
    X(ERR_RECEIPTS_FULL, "too many receipts")                                             \
    X(ERR_TOO_COSTLY, "the transaction is too expensive")                                 \
    X(ERR_ANSWER_DROPPED, "the write was executed, but its response is too large")        \
    X(ERR_NOT_REPLICATED, "the restored data has only one copy so far")

enum err {
#define ERR_ENUM(code, text) code,
    ERR_TABLE(ERR_ENUM)
#undef ERR_ENUM
        ERR_COUNT
};

/* The text of an error for operators; a static string. */
const char *err_text(enum err error);
/* As strerror, for any thread. The text is valid until this thread calls the function again. */
const char *errno_text(int number);

/* Tells an operator what went wrong and what to do. A function that takes one fills it when it returns an error. */
struct problem {
    char text[2048];
};

/* Replaces the text, as printf writes it. The end of a text that is too long is cut off. */
void problem_set(struct problem *problem, const char *format, ...) PRINTF_LIKE(2, 3);

/* ---- exit codes of the programs; documented in docs/operations.md ------------------------------ */

enum exit_code {
    EXIT_CODE_OK = 0,
    EXIT_CODE_FAILURE = 1,      /* a failure that a restart may solve */
    EXIT_CODE_USAGE = 64,       /* command line is wrong */
    EXIT_CODE_DATA_FORMAT = 65, /* data directory: newer format, corrupt beyond repair */
    EXIT_CODE_IDENTITY = 66,    /* data directory belongs to another member or cluster */
    EXIT_CODE_BUG = 70,         /* an assertion failed (the process aborts; listed for completeness) */
    EXIT_CODE_IN_USE = 73,      /* another process holds the data directory */
    EXIT_CODE_DISK = 74,        /* write or fsync on raft.db failed: do not restart by itself */
    EXIT_CODE_DISK_FULL = 75,   /* no room to open the files; holdfastd waits for space instead of exiting */
    EXIT_CODE_CONFIG = 78,      /* configuration file is wrong */
};

/* ---- asserts --------------------------------------------------------------------------------- */

NO_RETURN void assert_failed(const char *grade, const char *what, const char *file, int line);

/* For a condition that cannot be false. Write one condition per ASSERT. Active in release builds. */
#define ASSERT(condition) ((condition) ? (void)0 : assert_failed("ASSERT", #condition, __FILE__, __LINE__))

/* For checks that are too expensive in production. Active in debug builds and in the simulator. */
#ifdef HOLDFAST_CHECK_SLOW
#define CHECK_SLOW(condition) ASSERT(condition)
#else
#define CHECK_SLOW(condition) ((void)sizeof((condition) ? 1 : 0))
#endif

/* ---- memory ---------------------------------------------------------------------------------- */

/* As malloc, calloc, realloc, strdup and memdup, but never NULL; size 0 gives a valid pointer. Free with mem_free. */
void *mem_alloc(size_t size) __attribute__((malloc, returns_nonnull));
void *mem_zalloc(size_t size) __attribute__((malloc, returns_nonnull));
void *mem_realloc(void *old, size_t size) __attribute__((returns_nonnull));
char *mem_strdup(const char *text) __attribute__((malloc, returns_nonnull));
void *mem_dup(const void *data, size_t size) __attribute__((malloc, returns_nonnull));
void mem_free(void *pointer);

/* Asks the processor to load these bytes into its caches, and does not wait for them. */
static inline void mem_prefetch(const void *data, size_t size)
{
    const size_t line_bytes = 64;
    for (size_t at = 0; at < size; at += line_bytes) {
        __builtin_prefetch((const char *)data + at);
    }
}

/* Functions that stand in for malloc and free. realloc and free must also accept the blocks that `take` returns. */
struct mem_pool {
    void *(*take)(size_t size); /* size is not 0; NULL: there is no memory */
    void (*give)(void *block);  /* block is not NULL */
};
/* From now on, mem_alloc and mem_free use this pool on the calling thread. NULL: they use malloc and free again. */
void mem_use_pool(const struct mem_pool *pool);

/* Lets the allocator keep freed memory for reuse until mem_give_back; less of it by mem_cut. Call it before threads
 * start. */
void mem_keep_freed(uint32_t cut_permille);
/* The size of a cache or buffer on a small machine (config_fit_memory). */
static inline uint64_t mem_cut(uint64_t full, uint32_t cut_permille)
{
    return full - full * cut_permille / 1000;
}
/* Returns freed memory to the system, above all that of the calling thread. Takes up to some milliseconds. */
void mem_give_back(void);

/* Grows an array to hold at least `needed` elements, by doubling. items and capacity change together. */
#define ARRAY_RESERVE(items, capacity, needed)                         \
    do {                                                               \
        if ((needed) > (capacity)) {                                   \
            size_t grown_ = (capacity) ? (capacity)*2 : 8;             \
            while (grown_ < (needed)) {                                \
                grown_ *= 2;                                           \
            }                                                          \
            (items) = mem_realloc((items), grown_ * sizeof(*(items))); \
            (capacity) = grown_;                                       \
        }                                                              \
    } while (0)

/*
 * Makes room for one more item at the end of a queue. The queue is items[first .. first + count - 1], and items are
 * taken from its front. The items move to the front of the array only when more than half of the room is free there, so
 * that a push costs O(1) on average.
 */
#define QUEUE_RESERVE(items, first, count, capacity)                         \
    do {                                                                     \
        if ((first) > (capacity) / 2 && (first) + (count) == (capacity)) {   \
            memmove((items), (items) + (first), (count) * sizeof(*(items))); \
            (first) = 0;                                                     \
        }                                                                    \
        ARRAY_RESERVE((items), (capacity), (first) + (count) + 1);           \
    } while (0)

/* ---- bytes ----------------------------------------------------------------------------------- */

/* Owned bytes. data may be NULL when size is 0. */
struct bytes {
    uint8_t *data;
    size_t size;
};

/* Borrowed bytes. The lender defines how long they are valid. */
struct view {
    const uint8_t *data;
    size_t size;
};

static inline struct view view_of(const void *data, size_t size)
{
    return (struct view){.data = data, .size = size};
}

static inline struct view bytes_view(const struct bytes *b)
{
    return (struct view){.data = b->data, .size = b->size};
}

struct view view_of_text(const char *text);
/* Copy the bytes to *to, and move *to to their end. Returns the copy. */
struct view view_put(uint8_t **to, struct view from);
struct bytes bytes_copy(struct view from);
void bytes_free(struct bytes *b);               /* frees the bytes and sets *b to empty */
int view_compare(struct view a, struct view b); /* memcmp order, shorter first on a tie */
bool view_equal(struct view a, struct view b);
size_t view_shared(struct view a, struct view b); /* how many bytes at their beginning are the same */

/* A growing output buffer. Zero-initialised is empty. */
struct buffer {
    uint8_t *data;
    size_t size;
    size_t capacity;
};

void buffer_append(struct buffer *b, const void *data, size_t size);
uint8_t *buffer_extend(struct buffer *b, size_t size); /* uninitialised room at the end; included in the size */
void buffer_consume(struct buffer *b, size_t size);    /* removes bytes from the front */
void buffer_free(struct buffer *b);
/* Append formatted text of any length, without a NUL at its end. No argument may point into the buffer. */
void buffer_printf(struct buffer *b, const char *format, ...) PRINTF_LIKE(2, 3);
void buffer_vprintf(struct buffer *b, const char *format, va_list arguments) PRINTF_LIKE(2, 0);
/* Replaces the contents by the least key after this one: the key and a zero byte. The key must not lie in the
 * buffer. */
void buffer_key_after(struct buffer *b, struct view key);
/* Appends the range_end of all keys with this prefix, as etcd writes it. */
void buffer_prefix_end(struct buffer *b, struct view prefix);
void buffer_u8(struct buffer *b, uint8_t value);
void buffer_u16(struct buffer *b, uint16_t value); /* little-endian, like all following numbers */
void buffer_u32(struct buffer *b, uint32_t value);
void buffer_u64(struct buffer *b, uint64_t value);
void buffer_view(struct buffer *b, struct view v); /* u32 size, then the bytes */

/* Reads what buffer_* wrote. If the input is too short, `failed` is set and stays set, and further values are 0. */
struct reader {
    const uint8_t *data;
    size_t size;
    bool failed;
};

uint8_t reader_u8(struct reader *r);
uint16_t reader_u16(struct reader *r);
uint32_t reader_u32(struct reader *r);
uint64_t reader_u64(struct reader *r);
struct view reader_view(struct reader *r); /* borrowed from the input */

/* ---- checksums and seeds --------------------------------------------------------------------- */

/* XXH3 of the bytes; checksum32 returns 32 bits of it. Not cryptographic: it detects torn writes and flipped bits. */
uint64_t checksum64(struct view data);
uint32_t checksum32(struct view data);

/* Microseconds since some fixed time, to measure how long an operation took. Virtual time in the simulator. An actor
 * that measures its own work calls actor_stopwatch_us instead. */
uint64_t stopwatch_us(void);
/* The time since 1970. Handlers must not call it. */
int64_t wall_clock_us(void);

/* Deterministic pseudo-random numbers (splitmix64). The caller owns the state. */
uint64_t random_next(uint64_t *state);
uint64_t random_below(uint64_t *state, uint64_t bound); /* 0 .. bound-1; bound > 0 */
/* A random number from the kernel, for ids and seeds; never 0. */
uint64_t random_id(void);

/* ---- log lines ------------------------------------------------------------------------------- */

#define LOG_LINE_MAX 2048 /* bytes of a finished line; longer lines are truncated */

enum log_level { LOG_ERROR = 3, LOG_WARNING = 4, LOG_NOTICE = 5, LOG_INFO = 6, LOG_DEBUG = 7 };

/*
 * Logs one line for an event: the event text, then key=value pairs from the format, e.g.
 *   log_event(LOG_NOTICE, "became leader", "term=%" PRIu64 " log=%" PRIu64, term, last);
 * The caller quotes values that contain blanks. Never log a line per request, and never log secrets.
 * Do not reword existing event texts: the console (src/web/data/events.js) matches them, also across versions.
 */
void log_event(enum log_level level, const char *event, const char *format, ...) PRINTF_LIKE(3, 4);

/*
 * Receives finished lines, without newline and borrowed for the call. The default sink writes to stderr, with a
 * journald priority prefix when stderr is the journal. Set it before any thread starts.
 */
typedef void log_sink_fn(void *context, enum log_level level, const char *line, size_t size);
void log_set_sink(log_sink_fn *sink, void *context);
const char *log_level_text(enum log_level level);
void log_set_level(enum log_level most_verbose);
/* Ask this function for the level from now on. Any thread calls it. */
void log_set_level_source(enum log_level (*source)(void));
/* Writes a line like the default sink. For a sink that only moves lines to another thread. May block. */
void log_write_stderr(enum log_level level, const char *line, size_t size);
/* Sets the name that log lines of this thread begin with, e.g. "n1/raft" or "log"; borrowed until changed. NULL: no
 * name. */
void log_set_speaker(const char *speaker);

#endif
