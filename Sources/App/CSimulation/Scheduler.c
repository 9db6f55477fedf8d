// The queue of jobs, the virtual clock, and the simulated processes.
#include "Internal.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { MAX_PROCESSES = 4096, WATCH_SECONDS = 30 };

// Later than any real uptime, so that the clock does not go back for code that has read it before.
static const int64_t ORIGIN = 100000000LL * 1000000000;
// 2030-01-07 09:00:00 UTC, a Monday.
static const int64_t WALL_ORIGIN = 1894006800LL * 1000000000;
// Each job takes this long, so that a loop which only yields sees the time pass.
static const int64_t JOB_NANOSECONDS = 1000;

typedef struct {
    int64_t at;
    uint64_t order;
    int process;
    SimWork work;
} Entry;

typedef struct {
    bool is_dead;
    int64_t paused_until;
    int64_t clock_shift;
} Process;

// The exported interface of the Swift runtime.
typedef struct {
    void *identity;
    void *implementation;
} Executor;
extern SWIFTCALL void swift_job_run(void *job, Executor executor);
extern SWIFTCALL uint64_t swift_task_getJobTaskId(void *job);
extern SWIFTCALL void *swift_task_getCurrent(void);
typedef SWIFTCALL void (*Enqueue)(void *job);
extern SWIFTCALL void (*swift_task_enqueueGlobal_hook)(void *job, Enqueue original);

__thread bool sim_is_here;

static Entry *heap;
static size_t heap_count, heap_capacity;
static uint64_t last_order;
static Process processes[MAX_PROCESSES];
// For each task since `first_task`, its process plus one.
static uint16_t *owners;
static size_t owner_capacity;
static uint64_t first_task;
static int job_process, entered_process = -1;
static int64_t now = ORIGIN;
static uint64_t data_random, order_random, fingerprint;
static bool is_shuffling;
static volatile uint64_t steps;
static void (*on_escape)(const char *);

// SplitMix64, as in SeededRandom.
static uint64_t next(uint64_t *state) {
    uint64_t mixed = *state += 0x9E3779B97F4A7C15;
    mixed = (mixed ^ (mixed >> 30)) * 0xBF58476D1CE4E5B9;
    mixed = (mixed ^ (mixed >> 27)) * 0x94D049BB133111EB;
    return mixed ^ (mixed >> 31);
}

uint64_t sim_random(void) { return next(&data_random); }

void sim_escape(const char *what) {
    on_escape(what);
    abort();
}

static bool is_before(const Entry *left, const Entry *right) {
    return left->at != right->at ? left->at < right->at : left->order < right->order;
}

static void push(int64_t at, int process, SimWork work) {
    if (heap_count == heap_capacity) {
        heap_capacity = 2 * heap_capacity + 256;
        if (!(heap = realloc(heap, heap_capacity * sizeof *heap))) abort();
    }
    Entry entry = {at < now ? now : at, ++last_order, process, work};
    size_t index = heap_count++;
    for (; index > 0 && is_before(&entry, &heap[(index - 1) / 2]); index = (index - 1) / 2) {
        heap[index] = heap[(index - 1) / 2];
    }
    heap[index] = entry;
}

static Entry pop(void) {
    Entry first = heap[0], last = heap[--heap_count];
    size_t index = 0;
    for (size_t child = 1; child < heap_count; index = child, child = 2 * index + 1) {
        if (child + 1 < heap_count && is_before(&heap[child + 1], &heap[child])) child++;
        if (!is_before(&heap[child], &last)) break;
        heap[index] = heap[child];
    }
    heap[index] = last;
    return first;
}

// Returns NULL for a task from before the simulation.
static uint16_t *owner_of(void *task) {
    uint64_t id = swift_task_getJobTaskId(task);
    if (id <= first_task) return NULL;
    size_t index = id - first_task;
    if (index >= owner_capacity) {
        size_t capacity = 2 * index + 4096;
        if (!(owners = realloc(owners, capacity * sizeof *owners))) abort();
        memset(owners + owner_capacity, 0, (capacity - owner_capacity) * sizeof *owners);
        owner_capacity = capacity;
    }
    return &owners[index];
}

void sim_adopt(void *task) {
    int process = apus_sim_process();
    uint16_t *owner = owner_of(task);
    if (owner && !*owner) *owner = (uint16_t)(process + 1);
}

// The kind of a job is the low byte of the flags behind its object header and two words for the scheduler; 0 is a task.
static bool is_task(void *job) { return ((const uint32_t *)((void **)job + 4))[0] % 256 == 0; }

void sim_schedule(int64_t at, SimWork work) { push(at, apus_sim_process(), work); }

void sim_schedule_job(void *job, SimWork work) {
    // The job of an actor serves the tasks of all processes, so it never stops with one of them.
    int process = 0;
    if (is_task(job)) {
        sim_adopt(job);
        uint16_t *owner = owner_of(job);
        if (owner) process = *owner - 1;
    }
    // Most delays only change the order of neighbours. One in 16 is as long as a call, or longer.
    uint64_t dice = next(&order_random);
    int64_t delay = is_shuffling ? (int64_t)(dice >> 4) % (dice % 16 == 0 ? 4000 : 20) * JOB_NANOSECONDS : 0;
    push(now + delay, process, work);
}

static void run_job(void *job, void *unused) { swift_job_run(job, (Executor){NULL, NULL}); }

static SWIFTCALL void enqueue(void *job, Enqueue original) {
    if (!sim_is_here) sim_escape("resumes a task from a thread outside the simulation");
    sim_schedule_job(job, (SimWork){run_job, job, NULL});
}

bool apus_sim_start(void (*escaped)(const char *)) {
#ifdef APUS_SIM_IS_SUPPORTED
    void *task = swift_task_getCurrent();
    first_task = task ? swift_task_getJobTaskId(task) : 0;
    on_escape = escaped;
    // A run ends with `_exit` or a trap, which would lose what it has printed.
    setvbuf(stdout, NULL, _IONBF, 0);
    sim_replace_functions();
    swift_task_enqueueGlobal_hook = enqueue;
    sim_is_here = true;
#endif
    return sim_is_here;
}

void apus_sim_seed(uint64_t seed) {
    // A run must not repeat the numbers that the application has drawn while it started.
    static uint64_t restarts;
    data_random = seed + (++restarts << 40);
    order_random = ~seed;
    is_shuffling = seed != 0;
    fingerprint = 0;
}

bool apus_sim_step(void) {
    while (heap_count > 0) {
        Entry entry = pop();
        const Process *process = &processes[entry.process];
        if (process->is_dead) continue;
        if (entry.at > now) now = entry.at;
        if (process->paused_until > now) {
            push(process->paused_until, entry.process, entry.work);
            continue;
        }
        now += JOB_NANOSECONDS;
        steps++;
        fingerprint ^= (uint64_t)now + (uint64_t)entry.process;
        fingerprint = next(&fingerprint);
        job_process = entry.process;
        entry.work.run(entry.work.context, entry.work.detail);
        job_process = 0;
        return true;
    }
    return false;
}

uint64_t apus_sim_fingerprint(void) { return fingerprint; }

int64_t apus_sim_now(void) { return now; }

int64_t sim_wall_clock(void) { return WALL_ORIGIN + (now - ORIGIN) + processes[apus_sim_process()].clock_shift; }

void apus_sim_skip(int64_t nanoseconds) { now += nanoseconds; }

uint64_t apus_sim_task(void) {
    void *task = swift_task_getCurrent();
    return task ? swift_task_getJobTaskId(task) : 0;
}

uintptr_t apus_sim_task_address(void) { return (uintptr_t)swift_task_getCurrent(); }

int apus_sim_process(void) {
    if (entered_process >= 0) return entered_process;
    void *task = swift_task_getCurrent();
    uint16_t *owner = task ? owner_of(task) : NULL;
    return owner && *owner ? *owner - 1 : job_process;
}

void apus_sim_enter(int process) {
    if (process >= MAX_PROCESSES) sim_escape("starts too many processes");
    entered_process = process;
}

void apus_sim_kill(int process) { processes[process].is_dead = true; }

void apus_sim_pause(int process, int64_t nanoseconds) { processes[process].paused_until = now + nanoseconds; }

void apus_sim_shift_clock(int process, int64_t nanoseconds) { processes[process].clock_shift += nanoseconds; }

int apus_sim_fork(void) { return fork(); }

static void check_progress(int signal) {
    static uint64_t seen = UINT64_MAX;
    if (steps == seen) {
        // The report allocates, and never ends if this signal has interrupted `malloc`. The next one then ends the process.
        apus_sim_watch(true);
        sigaction(SIGALRM, &(struct sigaction){.sa_handler = SIG_DFL}, NULL);
        sim_escape("blocks its thread, or computes for half a minute");
    }
    seen = steps;
    alarm(WATCH_SECONDS);
}

void apus_sim_watch(bool is_on) {
    // The threads of libdispatch block all signals.
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGALRM);
    pthread_sigmask(SIG_UNBLOCK, &signals, NULL);
    signal(SIGALRM, check_progress);
    alarm(is_on ? WATCH_SECONDS : 0);
}
