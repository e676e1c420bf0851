// Makes the file syscalls that a shell cannot. Usage: program syncs | store FILE | attribute FILE
#define _GNU_SOURCE
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/aio_abi.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/xattr.h>
#include <unistd.h>

enum { PAGE = 4096, PAGES = 3 };

// Returns a file in which each page begins with a durable `o` and an unsynced `n` over it.
static int dirty(const char *name) {
    int fd = open(name, O_CREAT | O_RDWR, 0644);
    for (int page = 0; page < PAGES; page++) assert(pwrite(fd, "o", 1, page * PAGE) == 1);
    assert(fsync(fd) == 0 && fsync(open(".", O_RDONLY)) == 0);
    for (int page = 0; page < PAGES; page++) assert(pwrite(fd, "n", 1, page * PAGE) == 1);
    return fd;
}

static char *map(int fd, off_t offset) {
    char *memory = mmap(NULL, PAGES * PAGE, PROT_READ | PROT_WRITE, MAP_SHARED, fd, offset);
    assert(memory != MAP_FAILED);
    return memory;
}

static void write_with_aio(int fd) {
    aio_context_t context = 0;
    struct iocb request = {.aio_lio_opcode = IOCB_CMD_PWRITE, .aio_fildes = fd, .aio_buf = (size_t) "n",
                           .aio_nbytes = 1, .aio_offset = PAGE, .aio_rw_flags = RWF_DSYNC}, *list = &request;
    struct io_event event;
    assert(syscall(SYS_io_setup, 1L, &context) == 0 && syscall(SYS_io_submit, context, 1L, &list) == 1);
    assert(syscall(SYS_io_getevents, context, 1L, 1L, &event, NULL) == 1 && event.res == 1);
}

// The name of each file says what is synced of it.
static void syncs(void) {
    assert(syncfs(dirty("all-syncfs")) == 0);
    assert(fdatasync(dirty("all-fdatasync")) == 0);

    assert(msync(map(dirty("middle-msync"), 0) + PAGE, 1, MS_SYNC) == 0);
    assert(msync(map(dirty("middle-msync-at-offset"), PAGE), PAGE, MS_SYNC) == 0);
    assert(pwritev2(dirty("middle-rwf-sync"), &(struct iovec){"n", 1}, 1, PAGE, RWF_SYNC) == 1);
    write_with_aio(dirty("middle-aio"));
    dirty("middle-o-dsync");
    assert(pwrite(open("middle-o-dsync", O_WRONLY | O_DSYNC), "n", 1, PAGE) == 1);

    assert(msync(map(dirty("none-ms-async"), 0), PAGES * PAGE, MS_ASYNC) == 0);
    assert(sync_file_range(dirty("none-sync-file-range"), 0, 0, SYNC_FILE_RANGE_WRITE) == 0);
    dirty("none-other-descriptors");
    int path = open("none-other-descriptors", O_PATH);
    assert(fsync(path) == -1 && errno == EBADF && syncfs(path) == -1 && errno == EBADF);
    int others[] = {open("/dev/shm", O_RDONLY), open("/proc", O_RDONLY), open("/dev/null", O_RDONLY),
                    memfd_create("other", 0), socket(AF_UNIX, SOCK_STREAM, 0)};
    for (size_t index = 0; index < sizeof others / sizeof *others; index++) assert(syncfs(others[index]) == 0);
}

int main(int count, char **arguments) {
    if (count == 2) syncs();
    else if (strcmp(arguments[1], "store") == 0) *map(open(arguments[2], O_RDWR), 0) = 'n';
    else assert(setxattr(arguments[2], "user.key", "n", 1, 0) == 0);
}
