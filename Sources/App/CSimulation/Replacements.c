// The functions that behave differently on the thread of the simulation.
#include "Internal.h"

#ifdef APUS_SIM_IS_SUPPORTED
#include <pthread.h>
#include <spawn.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

static const int64_t SECOND = 1000000000;

// Declares the replacement of a function, and the pointer to the real one.
#define REPLACE(result, name, parameters) \
    static result(*real_##name) parameters; \
    static result sim_##name parameters

// MARK: Time

REPLACE(int, clock_gettime, (clockid_t clock, struct timespec *time)) {
    if (!sim_is_here) return real_clock_gettime(clock, time);
    int64_t now = clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE ? sim_wall_clock() : apus_sim_now();
    *time = (struct timespec){now / SECOND, now % SECOND};
    return 0;
}

REPLACE(int, gettimeofday, (struct timeval *time, void *zone)) {
    if (!sim_is_here) return real_gettimeofday(time, zone);
    *time = (struct timeval){sim_wall_clock() / SECOND, sim_wall_clock() % SECOND / 1000};
    return 0;
}

REPLACE(time_t, time, (time_t *result)) {
    if (!sim_is_here) return real_time(result);
    if (result) *result = sim_wall_clock() / SECOND;
    return sim_wall_clock() / SECOND;
}

REPLACE(int, usleep, (useconds_t microseconds)) {
    if (!sim_is_here) return real_usleep(microseconds);
    apus_sim_skip(microseconds * 1000LL);
    return 0;
}

REPLACE(unsigned, sleep, (unsigned seconds)) {
    if (!sim_is_here) return real_sleep(seconds);
    apus_sim_skip(seconds * SECOND);
    return 0;
}

REPLACE(int, nanosleep, (const struct timespec *time, struct timespec *left)) {
    if (!sim_is_here) return real_nanosleep(time, left);
    apus_sim_skip(time->tv_sec * SECOND + time->tv_nsec);
    return 0;
}

// MARK: Randomness

static void fill(void *bytes, size_t count) {
    for (size_t offset = 0; offset < count; offset += sizeof(uint64_t)) {
        uint64_t word = sim_random();
        memcpy((char *)bytes + offset, &word, count - offset < sizeof word ? count - offset : sizeof word);
    }
}

// Swift and BoringSSL make the system call themselves.
REPLACE(long, syscall, (long number, long a, long b, long c, long d, long e, long f)) {
    if (!sim_is_here || number != SYS_getrandom) return real_syscall(number, a, b, c, d, e, f);
    fill((void *)a, (size_t)b);
    return b;
}

REPLACE(ssize_t, getrandom, (void *bytes, size_t count, unsigned flags)) {
    if (!sim_is_here) return real_getrandom(bytes, count, flags);
    fill(bytes, count);
    return (ssize_t)count;
}

REPLACE(int, getentropy, (void *bytes, size_t count)) {
    if (!sim_is_here) return real_getentropy(bytes, count);
    fill(bytes, count);
    return 0;
}

// Foundation's UUIDs and SQLite read a few bytes from a device. Returns -1 for any other path.
static int open_random(const char *path) {
    if (!sim_is_here || (strcmp(path, "/dev/urandom") != 0 && strcmp(path, "/dev/random") != 0)) return -1;
    char bytes[4096];
    fill(bytes, sizeof bytes);
    int descriptor = memfd_create("random", MFD_CLOEXEC);
    if (pwrite(descriptor, bytes, sizeof bytes, 0) < 0) sim_escape("has run out of file descriptors");
    return descriptor;
}

REPLACE(int, open, (const char *path, int flags, mode_t mode)) {
    int descriptor = open_random(path);
    return descriptor >= 0 ? descriptor : real_open(path, flags, mode);
}

REPLACE(int, open64, (const char *path, int flags, mode_t mode)) {
    int descriptor = open_random(path);
    return descriptor >= 0 ? descriptor : real_open64(path, flags, mode);
}

// MARK: Files

// All simulated processes share the locks of the real one, and a crash could not release them.
REPLACE(int, flock, (int descriptor, int operation)) { return sim_is_here ? 0 : real_flock(descriptor, operation); }
REPLACE(int, fsync, (int descriptor)) { return sim_is_here ? 0 : real_fsync(descriptor); }
REPLACE(int, fdatasync, (int descriptor)) { return sim_is_here ? 0 : real_fdatasync(descriptor); }

// MARK: Tasks and dispatch queues

typedef struct {
    void *task;
    void *context;
} NewTask;

// A task that starts on an actor, or immediately, is not enqueued by its creator.
static SWIFTCALL NewTask (*real_swift_task_create)(size_t, void *, const void *, void *, void *);
static SWIFTCALL NewTask sim_swift_task_create(size_t flags, void *options, const void *result, void *entry, void *context) {
    NewTask created = real_swift_task_create(flags, options, result, entry, context);
    if (sim_is_here) sim_adopt(created.task);
    return created;
}

typedef void (*Function)(void *);
typedef struct {
    void *isa;
    int flags, reserved;
    Function invoke;
} Block;

extern void *_Block_copy(const void *block);
extern void _Block_release(const void *block);
extern void dispatch_sync(void *queue, void *block);
extern void dispatch_retain(void *object);
extern void dispatch_release(void *object);
extern void *dispatch_get_context(void *object);
extern char _dispatch_main_q;

static void run_function(void *context, void *function) { ((Function)function)(context); }

static void run_block(void *block, void *queue) {
    if (queue == &_dispatch_main_q) ((Block *)block)->invoke(block);
    else dispatch_sync(queue, block);
    _Block_release(block);
    dispatch_release(queue);
}

static void schedule_block(int64_t at, void *queue, void *block) {
    dispatch_retain(queue);
    sim_schedule(at, (SimWork){run_block, _Block_copy(block), queue});
}

// Converts a dispatch_time_t: bit 63 marks the clock that counts while suspended, and both top bits a negated time of day.
static int64_t moment(uint64_t when) {
    if (when == UINT64_MAX) return INT64_MAX;
    if (when >> 62 == 3) return apus_sim_now() + (-(int64_t)when - sim_wall_clock());
    return (int64_t)(when & INT64_MAX);
}

REPLACE(void, dispatch_async, (void *queue, void *block)) {
    sim_is_here ? schedule_block(0, queue, block) : real_dispatch_async(queue, block);
}

REPLACE(void, dispatch_barrier_async, (void *queue, void *block)) {
    sim_is_here ? schedule_block(0, queue, block) : real_dispatch_barrier_async(queue, block);
}

REPLACE(void, dispatch_after, (uint64_t when, void *queue, void *block)) {
    sim_is_here ? schedule_block(moment(when), queue, block) : real_dispatch_after(when, queue, block);
}

// The Swift runtime enqueues the jobs of the main actor with it.
REPLACE(void, dispatch_async_f, (void *queue, void *context, Function function)) {
    if (!sim_is_here) return real_dispatch_async_f(queue, context, function);
    SimWork work = {run_function, context, (void *)function};
    queue == &_dispatch_main_q ? sim_schedule_job(context, work) : sim_schedule(0, work);
}

// The Swift runtime asks it whether a block is on the main actor. The simulation's thread runs the blocks of the main queue.
REPLACE(void, dispatch_assert_queue, (void *queue)) {
    if (!sim_is_here || queue != &_dispatch_main_q) real_dispatch_assert_queue(queue);
}

// The Swift runtime sleeps with it.
REPLACE(void, dispatch_after_f, (uint64_t when, void *queue, void *context, Function function)) {
    if (!sim_is_here) return real_dispatch_after_f(when, queue, context, function);
    sim_schedule(moment(when), (SimWork){run_function, context, (void *)function});
}

// For a sleep with a tolerance, the Swift runtime makes these three calls in a row.
static struct {
    void *source;
    uint64_t when;
    Function function;
} timer;

REPLACE(void, dispatch_source_set_timer, (void *source, uint64_t when, uint64_t interval, uint64_t leeway)) {
    if (sim_is_here) timer.when = when;
    real_dispatch_source_set_timer(source, when, interval, leeway);
}

REPLACE(void, dispatch_source_set_event_handler_f, (void *source, Function function)) {
    if (!sim_is_here) return real_dispatch_source_set_event_handler_f(source, function);
    timer.source = source;
    timer.function = function;
}

REPLACE(void, dispatch_activate, (void *source)) {
    if (!sim_is_here || source != timer.source) return real_dispatch_activate(source);
    // The handler releases the source, which is an error for one that was never active.
    dispatch_retain(source);
    sim_schedule(moment(timer.when), (SimWork){run_function, dispatch_get_context(source), (void *)timer.function});
}

// libdispatch changes the width of a queue, and destroys its specific values, on a thread of its own. It starts one if its idle
// threads have ended, which would be reported as an escape. The width has no effect here, and the values leak.
REPLACE(void, dispatch_queue_set_width, (void *queue, long width)) {
    if (!sim_is_here) real_dispatch_queue_set_width(queue, width);
}

REPLACE(void, dispatch_queue_set_specific, (void *queue, const void *key, void *value, Function destructor)) {
    real_dispatch_queue_set_specific(queue, key, value, sim_is_here ? NULL : destructor);
}

// MARK: Escapes

REPLACE(void, dispatch_source_set_event_handler, (void *source, void *block)) {
    if (sim_is_here) sim_escape("uses a dispatch source");
    real_dispatch_source_set_event_handler(source, block);
}

REPLACE(void, dispatch_group_async, (void *group, void *queue, void *block)) {
    if (sim_is_here) sim_escape("uses a dispatch group");
    real_dispatch_group_async(group, queue, block);
}

REPLACE(void, dispatch_group_notify, (void *group, void *queue, void *block)) {
    if (sim_is_here) sim_escape("uses a dispatch group");
    real_dispatch_group_notify(group, queue, block);
}

REPLACE(long, dispatch_semaphore_wait, (void *semaphore, uint64_t timeout)) {
    if (!sim_is_here) return real_dispatch_semaphore_wait(semaphore, timeout);
    long has_timed_out = real_dispatch_semaphore_wait(semaphore, 0);
    if (has_timed_out && moment(timeout) > apus_sim_now()) sim_escape("blocks its thread on a semaphore");
    return has_timed_out;
}

REPLACE(int, pthread_create, (pthread_t *thread, const pthread_attr_t *attributes, void *(*body)(void *), void *context)) {
    if (sim_is_here) sim_escape("starts a thread");
    return real_pthread_create(thread, attributes, body, context);
}

REPLACE(int, socket, (int domain, int type, int protocol)) {
    if (sim_is_here) sim_escape("opens a socket");
    return real_socket(domain, type, protocol);
}

REPLACE(int, eventfd_write, (int descriptor, uint64_t value)) {
    if (sim_is_here) sim_escape("uses an event loop of SwiftNIO, as an HTTP client or a socket does");
    return real_eventfd_write(descriptor, value);
}

REPLACE(int, posix_spawn, (pid_t *id, const char *path, void *actions, void *attributes, char **arguments, char **variables)) {
    if (sim_is_here) sim_escape("starts a program");
    return real_posix_spawn(id, path, actions, attributes, arguments, variables);
}

#define ENTRY(name) {#name, (void *)sim_##name, (void **)&real_##name}

void sim_replace_functions(void) {
    static const SimReplacement all[] = {
        ENTRY(clock_gettime), ENTRY(gettimeofday), ENTRY(time), ENTRY(usleep), ENTRY(syscall), ENTRY(getrandom),
        ENTRY(open), ENTRY(open64), ENTRY(flock), ENTRY(fsync), ENTRY(fdatasync),
        ENTRY(swift_task_create), ENTRY(dispatch_async),
        ENTRY(dispatch_barrier_async), ENTRY(dispatch_after), ENTRY(dispatch_async_f), ENTRY(dispatch_after_f),
        ENTRY(dispatch_source_set_timer), ENTRY(dispatch_source_set_event_handler_f), ENTRY(dispatch_activate),
        ENTRY(dispatch_source_set_event_handler), ENTRY(dispatch_group_async), ENTRY(dispatch_semaphore_wait),
        ENTRY(pthread_create), ENTRY(socket), ENTRY(eventfd_write), ENTRY(posix_spawn),
        ENTRY(sleep), ENTRY(nanosleep), ENTRY(dispatch_group_notify), ENTRY(dispatch_queue_set_width),
        ENTRY(dispatch_queue_set_specific), ENTRY(getentropy), ENTRY(dispatch_assert_queue),
    };
    sim_redirect(all, sizeof all / sizeof *all);
}
#endif
