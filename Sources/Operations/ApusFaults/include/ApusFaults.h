// libApusFaults.so: a supervisor that allows chaos preloads it into its processes. It stands between a program and the C
// library, and does what the instance's fault file says. `FaultFile` of ApusDeployment writes that file.
#pragma once
#include <stdint.h>

#define APUS_FAULT_FILE "APUS_FAULT_FILE"
#define APUS_FAULT_VERSION 1

enum apus_fault_kind {
    APUS_CUT_IN,
    APUS_CUT_OUT,
    APUS_DELAY,      // amount: nanoseconds
    APUS_LOSS,       // amount: parts in a million; detail: the seed
    APUS_DISK_FULL,
    APUS_DISK_SLOW,  // amount: nanoseconds
    APUS_CLOCK,      // amount: nanoseconds
    APUS_MEMORY,     // amount: bytes; detail: the process
    APUS_CPU,        // amount: threads; detail: the process
    APUS_FAULT_KINDS
};

struct apus_fault {
    // Nanoseconds of CLOCK_MONOTONIC. A fault ends then, whatever has become of those who began it.
    _Atomic int64_t until;
    _Atomic int64_t amount;
    _Atomic int64_t detail;
};

struct apus_fault_file {
    int64_t version;
    int64_t supervisor;
    struct apus_fault faults[APUS_FAULT_KINDS];
};
