// Makes syscalls that block or that share state between processes, and prints what Linux defines about them. The
// output must be the same natively and under the supervisor. Arguments select cases; by default all of them run.
//
// A pause only makes it likely that the other process blocks first. No result depends on it.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/aio_abi.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/file.h>
#include <sys/msg.h>
#include <sys/prctl.h>
#include <sys/sem.h>
#include <sys/sendfile.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

// Runs statements in a child process, after a pause.
#define LATER(...) ({ pid_t pid = fork(); if (!pid) { usleep(10000); __VA_ARGS__; _exit(0); } pid; })
#define SHOW(call) show(#call, (long)(call))

enum { LARGE = 1 << 20 };
static char sent[LARGE] __attribute__((aligned(4096))), received[LARGE];
static volatile sig_atomic_t handled;
static sigset_t no_signals;

static void show(const char *call, long result) {
    if (result < 0) printf("  %s: %s\n", call, strerrorname_np(errno));
    else printf("  %s: %ld\n", call, result);
}

static void handle(int signal) { handled = signal; }

// Blocks a signal and gives it a handler.
static sigset_t block(int signal) {
    sigset_t set = no_signals;
    sigaddset(&set, signal);
    sigprocmask(SIG_BLOCK, &set, NULL);
    sigaction(signal, &(struct sigaction){.sa_handler = handle, .sa_flags = SA_RESTART}, NULL);
    return set;
}

static int status_of(pid_t pid) {
    int status;
    return waitpid(pid, &status, 0) < 0 ? -1 : status;
}

static int scratch_file(void) { return open("scratch", O_CREAT | O_RDWR | O_TRUNC, 0600); }

static void connect_tcp(int ends[2]) {
    struct sockaddr_in address = {AF_INET, 0, {htonl(INADDR_LOOPBACK)}};
    int listener = socket(AF_INET, SOCK_STREAM, 0), size = 131072;
    ends[1] = socket(AF_INET, SOCK_STREAM, 0);
    // Small buffers make a large write block.
    setsockopt(listener, SOL_SOCKET, SO_RCVBUF, &size, sizeof size);
    setsockopt(ends[1], SOL_SOCKET, SO_SNDBUF, &size, sizeof size);
    bind(listener, (void *)&address, sizeof address);
    listen(listener, 1);
    getsockname(listener, (void *)&address, &(socklen_t){sizeof address});
    connect(ends[1], (void *)&address, sizeof address);
    ends[0] = accept(listener, NULL, NULL);
    close(listener);
}

static void connect_unix(int ends[2]) { socketpair(AF_UNIX, SOCK_STREAM, 0, ends); }
static void connect_pipe(int ends[2]) { pipe(ends); }

static void fifos(void) {
    mkfifo("fifo", 0600);
    SHOW(open("fifo", O_WRONLY | O_NONBLOCK));
    pid_t writer = LATER(write(open("fifo", O_WRONLY), "abc", 3));
    int fd = open("fifo", O_RDONLY);
    SHOW(fcntl(fd, F_GETFL) & O_NONBLOCK);
    SHOW(read(fd, received, 9));
    SHOW(read(fd, received, 9));
    SHOW(status_of(writer));
    close(fd);
    pid_t reader = LATER(_exit(read(open("fifo", O_RDONLY), received, 9)));
    SHOW(write(open("fifo", O_WRONLY), "ab", 2));
    SHOW(WEXITSTATUS(status_of(reader)));
    unlink("fifo");
}

static void file_locks(void) {
    int fd = scratch_file(), ends[2];
    struct flock lock = {.l_type = F_WRLCK}, found = lock;
    pipe(ends);
    pid_t holder = LATER(fcntl(fd, F_SETLK, &lock), flock(scratch_file(), LOCK_EX), write(ends[1], "x", 1), pause());
    read(ends[0], received, 1);
    SHOW(fcntl(fd, F_SETLK, &lock));
    SHOW(flock(fd, LOCK_EX | LOCK_NB));
    SHOW(fcntl(fd, F_GETLK, &found) == 0 && found.l_pid == holder);
    LATER(kill(holder, SIGKILL));
    SHOW(fcntl(fd, F_SETLKW, &lock));
    SHOW(flock(fd, LOCK_EX));
}

static void system_v(void) {
    struct { long type; char text[4]; } message = {2, "abc"};
    int queue = msgget(IPC_PRIVATE, 0600), set = semget(IPC_PRIVATE, 1, 0600);
    struct sembuf down = {0, -1, 0}, up = {0, 1, 0};
    SHOW(msgrcv(queue, &message, 4, 0, IPC_NOWAIT));
    pid_t sender = LATER(msgsnd(queue, &message, 3, 0));
    SHOW(msgrcv(queue, &message, 4, 2, 0));
    struct msqid_ds state;
    SHOW(msgctl(queue, IPC_STAT, &state) == 0 && state.msg_lspid == sender && state.msg_lrpid == getpid());
    SHOW(semtimedop(set, &down, 1, &(struct timespec){0, 1000000}));
    LATER(semop(set, &up, 1));
    SHOW(semop(set, &down, 1));
    SHOW(semctl(set, 0, GETPID) == getpid());
    SHOW(msgctl(queue, IPC_RMID, NULL));
    SHOW(semctl(set, 0, IPC_RMID));
}

static int wait_with_mask(int kind) {
    struct timespec minute = {60};
    switch (kind) {
    case 0: return sigsuspend(&no_signals);
    case 1: return ppoll(NULL, 0, &minute, &no_signals);
    case 2: return pselect(0, NULL, NULL, NULL, &minute, &no_signals);
    default: return epoll_pwait(epoll_create1(0), &(struct epoll_event){0}, 1, 60000, &no_signals);
    }
}

static void signal_masks(void) {
    const char *names[] = {"sigsuspend", "ppoll", "pselect", "epoll_pwait"};
    sigset_t mask = block(SIGUSR1);
    for (int kind = 0; kind < 4; kind++) {
        for (int is_pending = 0; is_pending < 2; is_pending++) {
            handled = 0;
            if (is_pending) raise(SIGUSR1);
            else LATER(kill(getppid(), SIGUSR1));
            show(names[kind], wait_with_mask(kind));
            sigprocmask(SIG_BLOCK, NULL, &mask);
            SHOW(handled == SIGUSR1 && sigismember(&mask, SIGUSR1));
        }
    }
    // The mask of a wait also holds back a signal that the thread does not block otherwise.
    handled = 0;
    sigprocmask(SIG_SETMASK, &no_signals, NULL);
    pid_t child = LATER(kill(getppid(), SIGUSR1));
    SHOW(ppoll(NULL, 0, &(struct timespec){0, 20000000}, &mask));
    SHOW(status_of(child));
    SHOW(handled);
}

static void signalfd_in_epoll(void) {
    sigset_t set = block(SIGCHLD);
    int fd = signalfd(-1, &set, 0), epoll = epoll_create1(0);
    struct epoll_event event = {EPOLLIN};
    struct signalfd_siginfo info;
    epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &event);
    SHOW(epoll_wait(epoll, &event, 1, 0));
    pid_t child = LATER(_exit(7));
    SHOW(epoll_wait(epoll, &event, 1, -1));
    SHOW(read(fd, &info, sizeof info));
    SHOW(info.ssi_pid == child && info.ssi_status == 7);
    SHOW(epoll_wait(epoll, &event, 1, 0));
}

static int receives_all(int fd) {
    long total = 0, count;
    while (total < LARGE && (count = read(fd, received + total, LARGE - total)) > 0) total += count;
    return total == LARGE && !memcmp(sent, received, LARGE);
}

static void large_writes(void) {
    void (*connects[])(int[2]) = {connect_pipe, connect_unix, connect_tcp};
    for (int kind = 0, ends[2]; kind < 3; kind++) {
        connects[kind](ends);
        pid_t reader = LATER(_exit(!(receives_all(ends[0]) && receives_all(ends[0]) && receives_all(ends[0]))));
        SHOW(write(ends[1], sent, LARGE));
        SHOW(writev(ends[1], (struct iovec[]){{sent, 100001}, {sent + 100001, LARGE - 100001}}, 2));
        int file = scratch_file();
        write(file, sent, LARGE);
        off_t offset = 0;
        while (offset < LARGE && sendfile(ends[1], file, &offset, LARGE - offset) > 0) {}
        SHOW(offset);
        SHOW(status_of(reader));
    }
}

static void wait_all(void) {
    void (*connects[])(int[2]) = {connect_unix, connect_tcp};
    for (int kind = 0, ends[2]; kind < 2; kind++) {
        connects[kind](ends);
        LATER(write(ends[1], "ab", 2), usleep(10000), write(ends[1], "cdefg", 5));
        close(ends[1]);
        SHOW(recv(ends[0], received, 5, MSG_WAITALL));
        SHOW(recv(ends[0], received + 5, 5, MSG_WAITALL));
        SHOW(!memcmp(received, "abcdefg", 7));
    }
}

static void busy_reader(void) {
    int ends[2];
    connect_tcp(ends);
    write(ends[1], "x", 1);
    while (recv(ends[0], received, 1, MSG_DONTWAIT) < 0) {}
    SHOW(received[0]);
}

static void kernel_aio(void) {
    // Some file systems do not have O_DIRECT.
    int file = scratch_file(), done = eventfd(0, 0);
    fcntl(file, F_SETFL, O_DIRECT);
    aio_context_t context = 0;
    struct iocb request = {.aio_data = 7, .aio_lio_opcode = IOCB_CMD_PWRITE, .aio_fildes = file, .aio_buf = (long)sent,
                           .aio_nbytes = LARGE, .aio_flags = IOCB_FLAG_RESFD, .aio_resfd = done}, *list = &request;
    struct io_event event;
    SHOW(syscall(SYS_io_setup, 8, &context));
    for (int round = 0; round < 3; round++) {
        SHOW(syscall(SYS_io_submit, context, 1, &list));
        SHOW(poll(&(struct pollfd){done, POLLIN}, 1, 50000));
        SHOW(read(done, received, 8));
        SHOW(syscall(SYS_io_getevents, context, 1, 1, &event, NULL));
        SHOW(event.data == 7 && event.res == LARGE);
    }
    SHOW(syscall(SYS_io_getevents, context, 1, 1, &event, &(struct timespec){0, 1000000}));
    SHOW(syscall(SYS_io_destroy, context));
}

static void orphans(void) {
    int ends[2];
    pid_t self = getpid();
    pipe(ends);
    sigset_t set = block(SIGUSR1);
    SHOW(prctl(PR_SET_CHILD_SUBREAPER, 1));
    pid_t parent = fork();
    if (!parent) {
        LATER(prctl(PR_SET_PDEATHSIG, SIGUSR1), write(ends[1], "x", 1), sigwaitinfo(&set, NULL),
              _exit(getppid() == self ? 5 : 6));
        _exit(read(ends[0], received, 1));
    }
    SHOW(WEXITSTATUS(status_of(parent)));
    SHOW(WEXITSTATUS(status_of(-1)));
    SHOW(status_of(-1));
}

static void sigio(void) {
    void (*connects[])(int[2]) = {connect_pipe, connect_unix, connect_tcp};
    sigset_t set = block(SIGIO);
    for (int kind = 0, ends[2]; kind < 3; kind++) {
        connects[kind](ends);
        fcntl(ends[0], F_SETOWN, getpid());
        fcntl(ends[0], F_SETFL, O_ASYNC);
        SHOW(fcntl(ends[0], F_GETOWN) == getpid());
        LATER(write(ends[1], "x", 1));
        SHOW(sigtimedwait(&set, NULL, &(struct timespec){20}));
    }
}

static int through_socket(int fd) {
    int ends[2];
    union { struct cmsghdr header; char bytes[CMSG_SPACE(sizeof fd)]; } control = {
        {CMSG_LEN(sizeof fd), SOL_SOCKET, SCM_RIGHTS}};
    struct msghdr message = {NULL, 0, &(struct iovec){received, 1}, 1, &control, sizeof control};
    connect_unix(ends);
    memcpy(CMSG_DATA(&control.header), &fd, sizeof fd);
    sendmsg(ends[0], &message, 0);
    // Now only the message refers to the file, and the file gets another number.
    dup2(ends[0], fd);
    recvmsg(ends[1], &message, 0);
    memcpy(&fd, CMSG_DATA(&control.header), sizeof fd);
    return fd;
}

enum { TIMER = 100, RANDOM, NEAR_END, FAR_END };

static void use_descriptors(void) {
    struct sockaddr_in peer;
    SHOW(timerfd_settime(TIMER, 0, &(struct itimerspec){.it_value = {0, 2000000}}, NULL));
    SHOW(read(TIMER, received, 16));
    SHOW(read(RANDOM, received, 16));
    SHOW(write(FAR_END, "x", 1));
    SHOW(read(NEAR_END, received, 16));
    SHOW(getpeername(NEAR_END, (void *)&peer, &(socklen_t){sizeof peer}) ?: ntohl(peer.sin_addr.s_addr));
}

static void descriptors(void) {
    int fds[4] = {timerfd_create(CLOCK_MONOTONIC, 0), open("/dev/urandom", O_RDONLY)};
    connect_tcp(fds + 2);
    for (int i = 0; i < 4; i++) dup2(fds[i], TIMER + i), close(fds[i]);
    use_descriptors();
    SHOW(status_of(LATER(use_descriptors())));
    SHOW(status_of(LATER(execl("/proc/self/exe", "waits", "--after-exec", NULL))));
    for (int fd = TIMER; fd <= FAR_END; fd++) dup2(through_socket(fd), fd);
    use_descriptors();
}

static void closed_files(void) {
    int fd = scratch_file();
    SHOW(fsync(fd));
    close(fd);
    SHOW(fsync(fd));
    SHOW(fdatasync(fd));
    // A number that is used again has nothing of the timer that it was.
    close(timerfd_create(CLOCK_MONOTONIC, 0));
    SHOW(scratch_file() == fd);
    SHOW(read(fd, received, 8));
    SHOW(timerfd_gettime(fd, &(struct itimerspec){0}));
}

// Closes the first fd while the main thread waits for it. A second one, if there is one, then ends that wait.
static void *close_later(void *fds) {
    int *pair = fds;
    usleep(300000);
    close(pair[0]);
    if (pair[1] >= 0) eventfd_write(pair[1], 1);
    return NULL;
}

static void closed_while_waiting(void) {
    for (int round = 0; round < 4; round++) {
        int closed = eventfd(0, 0), other = eventfd(0, 0), pair[] = {closed, round % 2 ? other : -1};
        struct pollfd both[] = {{closed, POLLIN, 0}, {other, POLLIN, 0}};
        fd_set set;
        FD_ZERO(&set);
        FD_SET(closed, &set);
        FD_SET(other, &set);
        pthread_t thread;
        pthread_create(&thread, NULL, close_later, pair);
        int ready = round < 2 ? select(other + 1, &set, NULL, NULL, &(struct timeval){1, 0}) : poll(both, 2, 1000);
        int error = errno;
        pthread_join(thread, NULL);
        // On a busy host, the fd may be closed before the wait begins.
        int is_late = ready < 0 && error == EBADF && getenv("NATIVE");
        SHOW(is_late || (ready > 0 && (round < 2 ? FD_ISSET(closed, &set) : both[0].revents == POLLNVAL)));
        close(other);
    }
}

static void process_ids(void) {
    int ends[2];
    struct ucred peer;
    connect_unix(ends);
    SHOW(getsockopt(ends[0], SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof peer}) ?: peer.pid == getpid());
    SHOW(readlink("/proc/self", received, 20) > 0 && atoi(received) == getpid());
    struct dirent **threads;
    SHOW(scandir("/proc/self/task", &threads, NULL, alphasort) == 3 && atoi(threads[2]->d_name) == getpid());
}

#define CASE(name) {#name, name}
static const struct { const char *name; void (*run)(void); } CASES[] = {
    CASE(fifos), CASE(file_locks), CASE(system_v), CASE(signal_masks), CASE(signalfd_in_epoll), CASE(large_writes),
    CASE(wait_all), CASE(busy_reader), CASE(kernel_aio), CASE(orphans), CASE(sigio), CASE(descriptors),
    CASE(closed_files), CASE(closed_while_waiting), CASE(process_ids),
};

int main(int count, char **arguments) {
    setbuf(stdout, NULL);
    if (count > 1 && !strcmp(arguments[1], "--after-exec")) return use_descriptors(), 0;
    for (int i = 0; i < LARGE; i++) sent[i] = i % 251;
    for (size_t i = 0; i < sizeof CASES / sizeof *CASES; i++) {
        int is_selected = count == 1;
        for (int j = 1; j < count; j++) is_selected |= !strcmp(arguments[j], CASES[i].name);
        if (!is_selected) continue;
        puts(CASES[i].name);
        pid_t child = fork();
        if (!child) {
            // A case that hangs ends, and the others still run.
            alarm(60);
            CASES[i].run();
            while (wait(NULL) > 0) {}
            _exit(0);
        }
        if (status_of(child)) puts("  FAILED");
    }
}
