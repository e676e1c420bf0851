// Prints the errors of syscalls that would create a socket. Every call has an invalid argument, so none creates one even
// without a filter: the kernel then answers EINVAL or EFAULT.
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

enum { INVALID_TYPE = 0x7000, X32 = 0x40000000 };

static int is_refused(long number, long family, int error) {
    int pair[2];
    return syscall(number, family, INVALID_TYPE, 0, pair) == -1 && errno == error;
}

#ifdef __x86_64__
// Returns the wait status of a process that makes a syscall through the 32-bit entry, and exits with its errno.
static int status_on_i386(int number, int first) {
    int status = -1;
    if (fork() == 0) {
        __asm__ volatile("int $0x80" : "+a"(number) : "b"(first), "c"(INVALID_TYPE), "d"(0), "S"(0) : "memory");
        _exit(number < 0 ? -number : 0);
    }
    wait(&status);
    return status;
}

static int is_refused_on_i386(int number, int first, int error) {
    int status = status_on_i386(number, first);
    if (WIFEXITED(status)) return WEXITSTATUS(status) == error;
    // A signal is a refusal only if the whole entry is closed, by the kernel or a filter: then `getpid` gets it too.
    return (WTERMSIG(status) == SIGSEGV || WTERMSIG(status) == SIGSYS) && status_on_i386(20, 0) == status;
}
#endif

int main(void) {
    printf("error: passed");
    for (int family = 0; family < 64; family++) {
        int is_emulated = family == AF_NETLINK || family == AF_PACKET;
        if (!is_emulated && !(is_refused(SYS_socket, family, EAFNOSUPPORT) && is_refused(SYS_socketpair, family, EAFNOSUPPORT)))
            printf(" %d", family);
    }
    if (!is_refused(SYS_socket, 1L << 32 | AF_VSOCK, EAFNOSUPPORT)) printf(" high-bits");
    if (!is_refused(SYS_socket | X32, AF_VSOCK, ENOSYS)) printf(" x32");
    if (!is_refused(SYS_io_uring_setup, 0, ENOSYS)) printf(" io_uring");
#ifdef __x86_64__
    fflush(stdout);
    if (!is_refused_on_i386(359, AF_VSOCK, EAFNOSUPPORT)) printf(" i386-socket");
    if (!is_refused_on_i386(360, AF_VSOCK, EAFNOSUPPORT)) printf(" i386-socketpair");
    if (!is_refused_on_i386(102, 1, EAFNOSUPPORT)) printf(" i386-socketcall");
    if (!is_refused_on_i386(425, 0, ENOSYS)) printf(" i386-io_uring");
    printf(" (with i386)");
#endif
    printf(" end\n");
    return 1;
}
