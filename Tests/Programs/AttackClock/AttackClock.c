// The clock of ApusFaults, with its offset taken from a simpler file. It also moves the deadlines of timed waits, which would otherwise
// return immediately, or much too late.
#include "../../../Sources/Operations/ApusFaults/Clock.c"
#include "AttackClock.h"

#ifdef __linux__
#include <stdlib.h>
#include <sys/mman.h>

// Nil until the constructor has run: the time is not moved for those who ask before.
static _Atomic(int64_t) *seconds;

__attribute__((constructor)) static void map_seconds(void) {
    const char *path = getenv(APUS_CLOCK_FILE);
    int file = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    if (file < 0) return;
    void *place = mmap(NULL, sizeof(int64_t), PROT_READ, MAP_SHARED, file, 0);
    close(file);
    if (place != MAP_FAILED) seconds = place;
}

const struct apus_fault *active(enum apus_fault_kind kind) {
    // This model never allocates, and an allocator may ask for the time.
    static _Thread_local struct apus_fault fault __attribute__((tls_model("initial-exec")));
    if (!seconds || kind != APUS_CLOCK) return NULL;
    fault.amount = *seconds * SECOND;
    return &fault;
}
#endif
