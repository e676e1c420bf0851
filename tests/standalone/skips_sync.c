/* Plants a missing sync, of the files whose path ends with $SKIP_SYNC_OF: loaded before the C library. */
#define _GNU_SOURCE
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static int is_skipped(int fd) {
    char link[32], path[4096];
    const char *end = getenv("SKIP_SYNC_OF");
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    ssize_t length = readlink(link, path, sizeof path), end_length = strlen(end);
    return length >= end_length && memcmp(path + length - end_length, end, end_length) == 0;
}

int fsync(int fd) { return is_skipped(fd) ? 0 : syscall(SYS_fsync, fd); }

int fdatasync(int fd) { return is_skipped(fd) ? 0 : syscall(SYS_fdatasync, fd); }
