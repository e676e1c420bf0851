/* A disk that has little room and cannot sync folders, as a shared folder of VirtualBox: loaded before the C library. */
#define _GNU_SOURCE
#include <errno.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

int fsync(int file) {
    struct stat about;
    if (fstat(file, &about) == 0 && S_ISDIR(about.st_mode)) {
        errno = EINVAL;
        return -1;
    }
    return syscall(SYS_fsync, file);
}

int fallocate(int file, int mode, off_t offset, off_t length) {
    if (length > 1000000) {
        errno = ENOSPC;
        return -1;
    }
    return syscall(SYS_fallocate, file, mode, offset, length);
}

int fallocate64(int file, int mode, off_t offset, off_t length) { return fallocate(file, mode, offset, length); }
