// The entry of the packaged program: `shop` if the name of its file contains that, else `apus`.
#define _GNU_SOURCE
#include <limits.h>
#include <string.h>
#include <unistd.h>

const char apus_commit[] = COMMIT;

// SwiftPM names each executable's entry after its module.
int apus_main(int, char **);
int shop_main(int, char **);

int main(int count, char **words) {
    // Use the name of the executable file and not argv[0], so that a symbolic link may have any name.
    char path[PATH_MAX] = "";
    const char *name = readlink("/proc/self/exe", path, sizeof path - 1) < 0 && count > 0 ? words[0] : path;
    return (strstr(basename(name), "shop") ? shop_main : apus_main)(count, words);
}
