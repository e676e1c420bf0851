// Makes writes that fail, and one that is cut short after 3 bytes.
#define _GNU_SOURCE
#include <assert.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/uio.h>
#include <unistd.h>

int main(int count, char **arguments) {
    assert(count == 2);
    int fd = open(arguments[1], O_WRONLY | O_CREAT, 0644);
    sync();
    char *unreadable = mmap(NULL, 1, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    assert(write(fd, unreadable, 10) == -1);
    assert(writev(fd, (struct iovec[]){{unreadable, 10}, {"a", 1}}, 2) == -1);
    int unknown_flag = 1 << 30;
    assert(pwritev2(fd, &(struct iovec){"a", 1}, 1, 0, unknown_flag) == -1);
    signal(SIGXFSZ, SIG_IGN);
    setrlimit(RLIMIT_FSIZE, &(struct rlimit){3, 3});
    assert(write(fd, "abcdef", 6) == 3);
    assert(write(fd, "def", 3) == -1);
}
