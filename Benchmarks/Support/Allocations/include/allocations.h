#ifndef ALLOCATIONS_H
#define ALLOCATIONS_H

#include <stdbool.h>

/// Returns the number of allocations in all threads since the program started, while counting was on.
unsigned long allocations_so_far(void);

/// Turns counting on or off. It is on at the start, and makes each allocation slower.
void count_allocations(bool on);

#endif
