#include <spawn.h>

#ifdef __linux__
// The C library declares these only with _GNU_SOURCE, which Swift does not define.
int posix_spawn_file_actions_addchdir_np(posix_spawn_file_actions_t *actions, const char *path);
int posix_spawn_file_actions_addclosefrom_np(posix_spawn_file_actions_t *actions, int from);
#endif
