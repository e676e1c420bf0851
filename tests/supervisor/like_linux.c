// Prints what must be the same on a node and on Linux: holes, mappings, locks, sockets, IPC and /proc.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/msg.h>
#include <sys/sem.h>
#include <sys/shm.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#define CHECK(condition) printf("%s: %s\n", #condition, (condition) ? "ok" : "FAILED")
#define TEXT(...) ({ char *text; asprintf(&text, __VA_ARGS__); text; })

static char *content(const char *path) {
    char *text = NULL;
    FILE *file = fopen(path, "r");
    return file && getdelim(&text, &(size_t){0}, 1, file) > 0 ? text : "";
}

static struct stat status(const char *path) {
    struct stat file = {0};
    stat(path, &file);
    return file;
}

static int new_file(const char *path) { return unlink(path), open(path, O_CREAT | O_RDWR, 0666); }

static void holes(void) {
    int fd = new_file("sparse");
    ftruncate(fd, 64 << 20);
    CHECK(status("sparse").st_blocks < 8);
    pwrite(fd, "x", 1, 32 << 20);
    CHECK(status("sparse").st_blocks > 0 && status("sparse").st_blocks < 8192);
    posix_fallocate(new_file("allocated"), 0, 1 << 20);
    CHECK(status("allocated").st_blocks >= 2048);
    fd = new_file("extended");
    posix_fallocate(fd, 0, 1 << 20);
    posix_fallocate(fd, 1 << 20, 1 << 20);
    posix_fallocate(fd, 0, 100);
    CHECK(status("extended").st_size == 2 << 20 && status("extended").st_blocks >= 4096);
    ftruncate(fd, 0);
    ftruncate(fd, 1 << 20);
    CHECK(status("extended").st_blocks < 8);
}

static void mappings(void) {
    const struct timespec long_ago[2] = {{1}, {1}};
    int fd = new_file("mapped file");
    ftruncate(fd, 4096);
    futimens(fd, long_ago);
    msync(mmap(NULL, 4096, PROT_READ, MAP_SHARED, fd, 0), 4096, MS_SYNC);
    char *copy = mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_PRIVATE, fd, 0);
    *copy = 1;
    msync(copy, 4096, MS_SYNC);
    CHECK(status("mapped file").st_mtime == 1);
    char *shared = mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    *shared = 1;
    munmap(shared, 4096);
    CHECK(status("mapped file").st_mtime > 1);
    shared = mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    futimens(fd, long_ago);
    *shared = 1;
    msync(shared, 4096, MS_ASYNC);
    CHECK(status("mapped file").st_mtime > 1);
}

static int lock(int fd, int byte) {
    return fcntl(fd, F_SETLKW, &(struct flock){.l_type = F_WRLCK, .l_start = byte, .l_len = 1}) ? errno : 0;
}

// Each process holds one byte, and waits for the next. Returns how many get EDEADLK.
static int deadlocks(int processes, int bytes) {
    int fd = new_file("locked"), ready[2], start[2], failures = 0;
    pipe(ready), pipe(start);
    for (int i = 0; i < processes; i++) {
        if (!fork()) {
            lock(fd, i), close(start[1]), write(ready[1], "", 1), read(start[0], &(char){0}, 1);
            _exit(lock(fd, (i + 1) % bytes) == EDEADLK);
        }
        read(ready[0], &(char){0}, 1);
    }
    close(start[1]);
    for (int result; wait(&result) > 0;) failures += WEXITSTATUS(result);
    return failures;
}

static void locks(void) {
    CHECK(deadlocks(2, 2) == 1);
    CHECK(deadlocks(3, 3) == 1);
    CHECK(deadlocks(3, 4) == 0);
    lock(new_file("locked"), 7);
    CHECK(strstr(content("/proc/locks"), TEXT(": POSIX  ADVISORY  WRITE %d ", getpid())));
    CHECK(strstr(content("/proc/locks"), TEXT(":%lu 7 7\n", status("locked").st_ino)));
}

struct name {
    struct sockaddr_un address;
    socklen_t length;
};
#define NO_NAME {.length = sizeof(struct sockaddr_un)}
#define SAME(one, other) (!memcmp(&one, &other, sizeof one))

static struct name autobind(int fd) {
    static struct name name;
    memset(&name, 0, sizeof name);
    name.length = sizeof name.address;
    bind(fd, &(struct sockaddr){AF_UNIX}, sizeof(sa_family_t));
    getsockname(fd, &name.address, &name.length);
    return name;
}

static void sockets(void) {
    int listener = socket(AF_UNIX, SOCK_STREAM, 0), client = socket(AF_UNIX, SOCK_STREAM, 0);
    struct name server = autobind(listener), own = autobind(client);
    static struct name accepted = NO_NAME, sender = NO_NAME, in_message = NO_NAME;
    CHECK(server.length == 8 && !SAME(server, own));
    listen(listener, 1);
    CHECK(!connect(client, &server.address, server.length));
    write(accept(listener, &accepted.address, &accepted.length), "ab", 2);
    CHECK(SAME(accepted, own));
    recvfrom(client, &(char){0}, 1, 0, &sender.address, &sender.length);
    CHECK(SAME(sender, server));
    struct msghdr message = {&in_message.address, in_message.length, &(struct iovec){&(char){0}, 1}, 1};
    recvmsg(client, &message, 0);
    in_message.length = message.msg_namelen;
    CHECK(SAME(in_message, server));
    ino_t inode = status(TEXT("/dev/fd/%d", listener)).st_ino;
    CHECK(strstr(content("/proc/net/unix"), TEXT(" 00010000 0001 01 %5lu @%s\n", inode, server.address.sun_path + 1)));
    struct sockaddr_un longest = {AF_UNIX};
    memset(longest.sun_path, 'x', sizeof longest.sun_path);
    unlink(TEXT("%.108s", longest.sun_path));
    CHECK(!bind(socket(AF_UNIX, SOCK_DGRAM, 0), &longest, sizeof longest) && *content("/proc/net/unix"));
    CHECK(access("/proc/net/tcp6", F_OK) || strstr(content("/proc/net/tcp6"), " remote_address "));
    CHECK(strstr(content("/proc/net/sockstat"), "\nTCP: inuse ") && strstr(content("/proc/net/snmp"), " CurrEstab "));
}

static void ipc(void) {
    int queue = msgget(IPC_PRIVATE, 0600), set = semget(IPC_PRIVATE, 3, 0600), memory = shmget(IPC_PRIVATE, 5000, 0600);
    struct msginfo queues;
    struct seminfo sets;
    struct shm_info segments;
    struct shminfo limits;
    struct shmid_ds segment;
    msgsnd(queue, &(long[]){1, 0}, 5, 0);
    CHECK(msgctl(0, IPC_INFO, (void *)&queues) >= 0 && queues.msgmax == atoi(content("/proc/sys/kernel/msgmax")));
    CHECK(msgctl(0, MSG_INFO, (void *)&queues) >= 0 && queues.msgpool >= 1 && queues.msgtql >= 5);
    CHECK(semctl(0, 0, IPC_INFO, &sets) >= 0 && sets.semmsl == atoi(content("/proc/sys/kernel/sem")));
    CHECK(semctl(0, 0, SEM_INFO, &sets) >= 0 && sets.semusz >= 1 && sets.semaem >= 3);
    CHECK(shmctl(0, IPC_INFO, (void *)&limits) >= 0 && limits.shmmni == atoi(content("/proc/sys/kernel/shmmni")));
    int index = shmctl(0, SHM_INFO, (void *)&segments);
    while (index >= 0 && shmctl(index, SHM_STAT, &segment) != memory) index--;
    CHECK(index >= 0 && segments.shm_tot >= 2 && segment.shm_segsz == 5000 && segment.shm_cpid == getpid());
    msgctl(queue, IPC_RMID, NULL), semctl(set, 0, IPC_RMID), shmctl(memory, IPC_RMID, NULL);
}

static int watch(const char *path) {
    return epoll_ctl(epoll_create(1), EPOLL_CTL_ADD, open(path, O_RDONLY), &(struct epoll_event){EPOLLPRI});
}

static void proc(void) {
    CHECK(!watch("/proc/self/mountinfo") && !watch("/proc/mounts") && watch("/proc/self/stat") && errno == EPERM);
    CHECK(atoi(content(TEXT("/proc/self/fd/%d/stat", open("/proc/self", O_DIRECTORY)))) == getpid());
    CHECK(atoi(content(TEXT("/dev/fd/%d/proc/self/stat", open("/", O_DIRECTORY)))) == getpid());
    CHECK(atoi(content("/proc/self/root/proc/self/stat")) == getpid());
    CHECK(!chdir("/usr") && atoi(content("/proc/self/cwd/../proc/self/stat")) == getpid());
    CHECK(atoi(content("/proc/1/stat")) == 1 && *content("/proc/1/cgroup"));
    char link[64] = "";
    readlink("/proc/self/ns/pid", link, sizeof link - 1);
    CHECK(!strcmp(link, TEXT("pid:[%lu]", status("/proc/self/ns/pid").st_ino)));
    char *field = strrchr(content("/proc/self/stat"), ')');
    for (int number = 2; number < 28; number++) field = strchr(field + 1, ' ');
    CHECK(strtoul(field, NULL, 10) - (unsigned long)link < 4096);
}

int main(int count, char **arguments) {
    if (count > 1 && !strcmp(arguments[1], "holes")) holes();
    else mappings(), locks(), sockets(), ipc(), proc();
}
