// program MODE DIRECTORY: changes names in unusual ways. DIRECTORY is the host's, and has the entries `file` and `empty`.
#define _GNU_SOURCE
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#ifdef __x86_64__
// Copies a string to a 32-bit address.
static long low(const char *text) {
    return (long)strcpy(mmap(0, 4096, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_32BIT, -1, 0), text);
}

static int on_i386(int number, long a, long b, long c, long d) {
    __asm__ volatile("int $0x80" : "+a"(number) : "b"(a), "c"(b), "d"(c), "S"(d), "D"(0) : "memory");
    return number;
}

static int is_directory(const char *path) {
    struct stat status;
    return lstat(path, &status) == 0 && S_ISDIR(status.st_mode);
}

static void pass(int signal) { _exit(0); }

static void change_names_on_i386(const char *directory) {
    // A kernel without 32-bit syscalls refuses them all, even `getpid`.
    signal(SIGSEGV, pass);
    on_i386(20, 0, 0, 0, 0);
    signal(SIGSEGV, SIG_DFL);
    char target[4096] = "";
    assert(readlink(directory, target, sizeof target - 1) > 0);
    assert(on_i386(10, low("file"), 0, 0, 0) == -EPERM);
    assert(on_i386(40, low("empty"), 0, 0, 0) == -EPERM);
    assert(on_i386(301, AT_FDCWD, low("file"), 0, 0) == -EPERM);
    assert(on_i386(38, low(directory), low("/tmp/own-moved"), 0, 0) == -EXDEV);
    assert(on_i386(302, AT_FDCWD, low(directory), AT_FDCWD, low("/tmp/own-moved")) == -EXDEV);
    assert(on_i386(353, AT_FDCWD, low(directory), AT_FDCWD, low("/tmp/own-moved")) == -EXDEV);
    assert(on_i386(83, low(target), low("/run/own-a"), 0, 0) == 0 && is_directory("/run/own-a"));
    assert(on_i386(304, low(target), AT_FDCWD, low("/run/own-b"), 0) == 0 && is_directory("/run/own-b"));
    assert(on_i386(10, low("/run/own-a/file"), 0, 0, 0) == 0);
}
#endif

int main(int argc, char **argv) {
    assert(argc == 3 && chdir(argv[2]) == 0);
    if (!strcmp(argv[1], "undumpable")) {
        assert(prctl(PR_SET_DUMPABLE, 0) == 0);
        assert(mkdir("/run/own", 0700) == 0 && rmdir("/run/own") == 0);
        unlink("file");
        return 0;
    }
    assert(syscall(SYS_io_uring_setup, 0, 0) == -1 && errno == ENOSYS);
#ifdef __x86_64__
    change_names_on_i386(argv[2]);
#endif
}
