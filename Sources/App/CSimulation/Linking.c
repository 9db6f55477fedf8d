// The simulation's interface to the dynamic linker.
#include "Internal.h"

#ifdef APUS_SIM_IS_SUPPORTED
#include <dlfcn.h>
#include <execinfo.h>
#include <link.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#ifdef __x86_64__
enum { JUMP_SLOT = R_X86_64_JUMP_SLOT, GLOBAL_DATA = R_X86_64_GLOB_DAT };
#else
enum { JUMP_SLOT = R_AARCH64_JUMP_SLOT, GLOBAL_DATA = R_AARCH64_GLOB_DAT };
#endif

typedef struct {
    const SimReplacement *all;
    size_t count;
} Replacements;

static int redirect_object(struct dl_phdr_info *object, size_t size, void *context) {
    const Replacements *replacements = context;
    // The pointers in the dynamic section of the kernel's own object are not relocated.
    if (strstr(object->dlpi_name, "linux-vdso") || strstr(object->dlpi_name, "/ld-linux")) return 0;
    ElfW(Addr) entries[DT_NUM] = {0};
    for (int index = 0; index < object->dlpi_phnum; index++) {
        if (object->dlpi_phdr[index].p_type != PT_DYNAMIC) continue;
        for (ElfW(Dyn) *entry = (void *)(object->dlpi_addr + object->dlpi_phdr[index].p_vaddr); entry->d_tag; entry++) {
            if (entry->d_tag < DT_NUM) entries[entry->d_tag] = entry->d_un.d_ptr;
        }
    }
    const ElfW(Sym) *symbols = (void *)entries[DT_SYMTAB];
    const int tables[2][2] = {{DT_JMPREL, DT_PLTRELSZ}, {DT_RELA, DT_RELASZ}};
    const uintptr_t page = (uintptr_t)getpagesize();
    for (int table = 0; table < 2; table++) {
        const ElfW(Rela) *relocation = (void *)entries[tables[table][0]];
        for (size_t left = entries[tables[table][1]] / sizeof *relocation; left > 0; left--, relocation++) {
            if (ELF64_R_TYPE(relocation->r_info) != JUMP_SLOT && ELF64_R_TYPE(relocation->r_info) != GLOBAL_DATA) continue;
            const char *name = (const char *)entries[DT_STRTAB] + symbols[ELF64_R_SYM(relocation->r_info)].st_name;
            for (size_t index = 0; index < replacements->count; index++) {
                if (strcmp(name, replacements->all[index].name) != 0) continue;
                uintptr_t slot = object->dlpi_addr + relocation->r_offset;
                if (mprotect((void *)(slot - slot % page), page, PROT_READ | PROT_WRITE) != 0) {
                    sim_escape("cannot be simulated, because the system forbids replacing its functions");
                }
                *(void **)slot = replacements->all[index].replacement;
            }
        }
    }
    return 0;
}

void sim_redirect(const SimReplacement *all, size_t count) {
    for (size_t index = 0; index < count; index++) *all[index].original = dlsym(RTLD_DEFAULT, all[index].name);
    dl_iterate_phdr(redirect_object, &(Replacements){all, count});
}

// The linker defines both.
extern const char __ehdr_start, etext;

enum { MAX_DEPTH = 128 };

static void *task_caller;

static bool is_in_executable(const char *address) { return address > &__ehdr_start && address < &etext; }

// A task has its innermost context behind the eight words of a job.
static void **context_of(void *task) { return ((void ***)task)[8]; }

// A context begins with its parent and where that resumes. Returns the new count.
static int add_callers(void **context, uint64_t *offsets, int count, int capacity) {
    for (int depth = 0; context && count < capacity && depth < MAX_DEPTH; context = context[0], depth++) {
        if (is_in_executable(context[1])) offsets[count++] = (uint64_t)((const char *)context[1] - &__ehdr_start);
    }
    return count;
}

int apus_sim_backtrace(uint64_t *offsets, int capacity, uintptr_t task) {
    void *frames[MAX_DEPTH];
    int count = 0, depth = backtrace(frames, MAX_DEPTH);
    for (int index = 0; index < depth && count < capacity; index++) {
        const char *address = frames[index];
        // The instruction before the return address is the call.
        if (is_in_executable(address)) offsets[count++] = (uint64_t)(address - &__ehdr_start - (address != sim_trap_address));
    }
    return task ? add_callers(context_of((void *)task), offsets, count, capacity) : count;
}

void sim_find_task_caller(void) {
    void *frames[MAX_DEPTH];
    for (int index = 0, depth = backtrace(frames, MAX_DEPTH); index < depth && !task_caller; index++) {
        if (!is_in_executable(frames[index])) task_caller = frames[index];
    }
}

int apus_sim_async_backtrace(uint64_t *offsets, int capacity) {
    // Only a suspended task knows its context. A running function keeps it below its return address and its frame pointer.
    void **slot = sim_job_frame, **end = __builtin_frame_address(0);
    while (slot > end && *slot != task_caller) slot--;
    int count = slot > end ? add_callers(slot[-2], offsets, 0, capacity) : 0;
    for (void *task = sim_parent_of((void *)apus_sim_task_address()); task; task = sim_parent_of(task)) {
        count = add_callers(context_of(task), offsets, count, capacity);
    }
    return count;
}
#else
int apus_sim_backtrace(uint64_t *offsets, int capacity, uintptr_t task) { return 0; }
int apus_sim_async_backtrace(uint64_t *offsets, int capacity) { return 0; }
#endif
