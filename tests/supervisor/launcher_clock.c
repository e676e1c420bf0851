// Makes the launcher read the clock with a syscall, as its allocator may on a host without a usable vDSO.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int execvp(const char *file, char *const argv[]) {
    struct timespec now;
    if (syscall(SYS_clock_gettime, CLOCK_MONOTONIC, &now)) abort();
    int (*next)(const char *, char *const[]) = dlsym(RTLD_NEXT, "execvp");
    return next(file, argv);
}
