// The declarations that the scheduler and the replaced functions share.
#pragma once

#define _GNU_SOURCE
#include "CSimulation.h"

#include <stddef.h>

#if defined(__linux__) && (defined(__x86_64__) || defined(__aarch64__))
#define APUS_SIM_IS_SUPPORTED 1
#endif

#define SWIFTCALL __attribute__((swiftcall))
#define HIDDEN __attribute__((visibility("hidden")))

// Something to run: a job of the Swift runtime, a block of a dispatch queue, or a timer.
typedef struct {
    void (*run)(void *context, void *detail);
    void *context;
    void *detail;
    // The task that has set this timer, if it works for a request.
    void *sleeper;
} SimWork;

// True on the thread of the simulation.
HIDDEN extern __thread bool sim_is_here;
// The frame below which all jobs run.
HIDDEN extern void **sim_job_frame;
// The instruction that has trapped, or NULL.
HIDDEN extern const char *sim_trap_address;

// Schedules work of the current process. Work for the same time runs in order.
HIDDEN void sim_schedule(int64_t at, SimWork work);
// Schedules work that runs `job`, for the process of that job's task.
HIDDEN void sim_schedule_job(void *job, SimWork work);
// Assigns a new task to the current process and request.
HIDDEN void sim_adopt(void *task);
// Returns the parent of a child task, or NULL.
HIDDEN void *sim_parent_of(void *task);
// Notes the address from which the Swift runtime calls tasks. A task must call it, with only code of the executable in between.
HIDDEN void sim_find_task_caller(void);
HIDDEN int64_t sim_wall_clock(void);
HIDDEN uint64_t sim_random(void);
HIDDEN _Noreturn void sim_escape(const char *what);

// Replaces the functions through which time, randomness, threads and sockets would enter.
HIDDEN void sim_replace_functions(void);

typedef struct {
    const char *name;
    void *replacement;
    // Gets the address of the real function.
    void **original;
} SimReplacement;

// Redirects the calls that the executable and all libraries make through their global offset tables.
HIDDEN void sim_redirect(const SimReplacement *replacements, size_t count);
