// Does awkward things with TCP sockets, files and clocks after its sites have become hot enough for the syscall buffer.
// The output and the trace must be the same with and without SPLITBRAIN_NO_PATCHING=1.
//
//   program --list         names the cases
//   program CASE           prints what it observes, and fails if that is not what Linux does
//   program random SEED N  prints a digest of the results and times of N random calls on local connections
//   program files SEED N   does the same for calls on files, and reads of the clock
//   program loop           prints how long a loop takes that reads a file and the clock
//   program peer ID        logs such a digest for connections between nodes 1 and 2, at 10.0.0.ID, and then idles
//
// A digest is only compared with another one, so the random calls deliberately have no expected results.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <time.h>
#include <ucontext.h>
#include <unistd.h>

#define COUNT(array) ((int)(sizeof(array) / sizeof *(array)))
#define ONE_OF(...) ({ const int values_[] = {__VA_ARGS__}; values_[below(COUNT(values_))]; })
#define REQUIRE(condition) ({ if (!(condition)) { printf("line %d: %s: %m\n", __LINE__, #condition); _exit(1); } })
#define RESULT(call) ({ long result_ = (call); result_ < 0 ? -errno : result_; })
#define EXPECT(call, expected) \
    ({ long got = RESULT(call); printf("%s = %ld\n", #call, got); REQUIRE(got == (expected)); })

// A site is patched after 48 stops, and fds share a slot if they are equal modulo 64.
enum { WARM_UP_ROUNDS = 60, SLOTS = 64, PAGE = 4096, MS = 1000, PORT = 9000, SOCKETS = 6 };

static char data[1 << 16];
// The ends of the connection that a case gets. `near` is blocking and `far` is not.
static int near, far;
static volatile sig_atomic_t signals;

static uint64_t now_ns(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec * 1000000000ull + time.tv_nsec;
}

static void set_option(int fd, int level, int name, int value) { setsockopt(fd, level, name, &value, sizeof value); }
static void count_signal(int number) { signals += number > 0; }
static void handle(int number) { sigaction(number, &(struct sigaction){.sa_handler = count_signal}, NULL); }
static void await_child(void) { int status; REQUIRE(wait(&status) > 0 && status == 0); }
static char *map_pages(int size) { return mmap(0, size * PAGE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANON, -1, 0); }

static int listen_at(struct sockaddr_in *address) {
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    REQUIRE(bind(listener, (void *)address, sizeof *address) == 0 && listen(listener, SOCKETS) == 0);
    getsockname(listener, (void *)address, &(socklen_t){sizeof *address});
    return listener;
}

static int connect_to(struct sockaddr_in *address) {
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    REQUIRE(connect(fd, (void *)address, sizeof *address) == 0);
    return fd;
}

static void connect_locally(int *client, int *server) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    int listener = listen_at(&address);
    *client = connect_to(&address);
    *server = accept4(listener, NULL, NULL, SOCK_NONBLOCK);
    set_option(*client, IPPROTO_TCP, TCP_NODELAY, 1), set_option(*server, IPPROTO_TCP, TCP_NODELAY, 1);
    close(listener);
}

// Ends with an empty read, from which the buffer learns that `far` is nonblocking.
static void warm_up(void) {
    for (int round = 0; round < WARM_UP_ROUNDS; round++) {
        REQUIRE(send(far, "b", 1, 0) == 1 && recv(near, data, 9, 0) == 1 && data[0] == 'b');
        REQUIRE(write(near, "a", 1) == 1 && read(far, data, 9) == 1 && data[0] == 'a');
    }
    REQUIRE(RESULT(read(far, data, 9)) == -EAGAIN);
}

static void expect_read_to_block(void) {
    handle(SIGALRM), ualarm(5 * MS, 0);
    EXPECT(read(far, data, 9), -EINTR);
}

static void cleared_nonblocking(void) {
    fcntl(far, F_SETFL, 0), expect_read_to_block();
    fcntl(far, F_SETFL, O_NONBLOCK), warm_up();
    ioctl(dup(far), FIONBIO, &(int){0}), expect_read_to_block();
    fcntl(far, F_SETFL, O_NONBLOCK), warm_up();
    if (fork() == 0) _exit(fcntl(far, F_SETFL, 0));
    await_child(), expect_read_to_block();
}

static void reused_fds(void) {
    int ends[2], twin = dup2(far, far + SLOTS), copy = dup(far);
    REQUIRE(write(near, "abcdef", 6) == 6 && pipe(ends) == 0 && write(ends[1], "p", 1) == 1);
    REQUIRE(read(far, data, 1) + read(twin, data + 1, 1) + read(copy, data + 2, 1) + read(far, data + 3, 1) == 4);
    dup2(ends[0], far);
    REQUIRE(read(far, data + 4, 1) + read(twin, data + 5, 1) == 2 && memcmp(data, "abcdpe", 6) == 0);
    close(twin);
    EXPECT(read(twin, data, 1), -EBADF);
    close(copy);
    EXPECT(write(near, "a", 1), -ECONNRESET);
}

static void bad_pointers(void) {
    char *volatile pages = map_pages(2);
    mprotect(pages + PAGE, PAGE, PROT_NONE);
    EXPECT(write(near, pages + PAGE, 4), -EFAULT);
    EXPECT(write(near, "abcdefgh", 8), 8);
    EXPECT(read(far, pages + PAGE, 8), -EFAULT);
    EXPECT(read(far, pages + PAGE - 4, 8), -EFAULT);
    EXPECT(read(far, pages, 0), 0);
    EXPECT(read(far, pages + PAGE - 8, PAGE), 8);
    REQUIRE(memcmp(pages + PAGE - 8, "abcdefgh", 8) == 0);
}

static void children(void) {
    REQUIRE(write(near, "abcd", 4) == 4 && read(far, data, 1) == 1);
    if (fork() == 0) _exit(read(far, data, 1) != 1 || data[0] != 'b');
    await_child();
    if (vfork() == 0) _exit(read(far, data, 1) != 1 || data[0] != 'c');
    await_child();
    if (fork() == 0) _exit(write(near, "e", 1) != 1 || execl("/proc/self/exe", "program", "reused-fds", NULL));
    await_child();
    EXPECT(read(far, data, 9), 2);
    REQUIRE(memcmp(data, "de", 2) == 0);
}

// The child uses another socket under the same fd, while the busy loop of its parent keeps the buffer off.
static void same_fd_in_child(void) {
    int client, server;
    connect_locally(&client, &server);
    REQUIRE(write(client, "child's", 7) == 7);
    if (fork() == 0) {
        dup2(server, far), usleep(MS);
        REQUIRE(read(far, data, 1) == 1);
        usleep(50 * MS), _exit(0);
    }
    usleep(1);
    for (uint64_t end = now_ns() + 20000000; now_ns() < end;) REQUIRE(RESULT(read(far, data, 9)) == -EAGAIN);
    await_child();
    EXPECT(read(server, data, 9), 6);
}

static void *echo(void *unused) {
    for (char byte; read(near, &byte, 1) == 1;) REQUIRE(write(near, &byte, 1) == 1);
    return unused;
}

static void cancelled_thread(void) {
    pthread_t thread;
    void *result;
    pthread_create(&thread, NULL, echo, NULL), fcntl(far, F_SETFL, 0);
    for (int round = 0; round < WARM_UP_ROUNDS; round++) REQUIRE(write(far, "a", 1) == 1 && read(far, data, 9) == 1);
    pthread_cancel(thread), pthread_join(thread, &result);
    EXPECT(result == PTHREAD_CANCELED, 1);
}

static void busy_loop(void) {
    long polls = 0;
    handle(SIGALRM), ualarm(20 * MS, 0);
    for (; !signals; polls++) REQUIRE(RESULT(read(far, data, 9)) == -EAGAIN);
    printf("%ld polls\n", polls);
}

static void *end_spinning(void *unused) { return signals = read(near, data, 9), unused; }

static void computing_and_spinning(void) {
    pthread_t thread;
    pthread_create(&thread, NULL, end_spinning, NULL), usleep(MS);
    for (int round = 0; round < 2 * WARM_UP_ROUNDS; round++) {
        for (volatile int work = 0; work < (round > 110 ? 4000000 : 0);) work++;
        REQUIRE(RESULT(read(far, data, 9)) == -EAGAIN);
    }
    EXPECT(write(far, "a", 1), 1);
    while (!signals) {}
}

static void signal_driven_io(void) {
    handle(SIGIO), fcntl(far, F_SETOWN, getpid()), fcntl(far, F_SETFL, O_NONBLOCK | O_ASYNC);
    for (int round = 1; round <= WARM_UP_ROUNDS; round++) {
        REQUIRE(write(near, "a", 1) == 1 && signals == round);
        REQUIRE(read(far, data, 9) == 1 && RESULT(read(far, data, 9)) == -EAGAIN);
    }
}

static void own_filter(void) {
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_ABS, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ, SYS_sendto, 0, 1),
        BPF_STMT(BPF_RET, SECCOMP_RET_ERRNO | EPERM),
        BPF_STMT(BPF_RET, SECCOMP_RET_ALLOW),
    };
    prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
    EXPECT(prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &(struct sock_fprog){COUNT(code), code}), 0);
    EXPECT(send(far, "a", 1, 0), -EPERM);
}

static void addresses(void) {
    FILE *maps = fopen("/proc/self/maps", "r");
    int lines = 0;
    while (fgets(data, sizeof data, maps)) lines++;
    printf("%d mappings, then %p, %p and %p\n", lines, map_pages(1), map_pages(1 << 16), sbrk(0));
}

static int open_known(const char *path, int flags) {
    int fd = open(path, flags);
    fstat(fd, &(struct stat){0});
    return fd;
}

// The hook takes only the later samples of a process, and only if a syscall comes between them.
static void warm_up_files_and_clock(void) {
    for (int round = 0; round < 5 * WARM_UP_ROUNDS; round++) {
        int fd = open_known(round % 2 ? "/proc/self/stat" : "program", O_RDONLY);
        REQUIRE(!isatty(fd) && read(fd, data, 9) == 9 && close(fd) == 0);
        for (int reads = 0; reads < 13; reads++) round % 2 ? now_ns() : gettimeofday(&(struct timeval){0}, NULL);
        usleep(1);
    }
}

static void awkward_files(void) {
    warm_up_files_and_clock();
    int ends[2], fd = open_known("program", O_RDONLY);
    char *volatile unmapped = NULL;
    EXPECT(read(fd, unmapped, 4), -EFAULT);
    EXPECT(read(fd, data, 2) + lseek(fd, 0, SEEK_CUR), 4);
    EXPECT(write(fd, "a", 1), -EBADF);
    EXPECT(close(fd), 0);
    // `pipe` has no stop, and its read must block in the supervisor.
    REQUIRE(pipe(ends) == 0 && ends[0] == fd);
    far = fd, expect_read_to_block();
    fd = open_known("program", O_PATH);
    EXPECT(ioctl(fd, TCGETS, data), -EBADF);
    EXPECT(close(fd) + close(fd), -EBADF);
    fd = open_known("/dev/urandom", O_RDONLY);
    EXPECT(read(fd, data, sizeof data) + read(fd, data, sizeof data), 2 * sizeof data);
}

// Closing the file releases the lock for which the child waits.
static void close_releases_lock(void) {
    warm_up_files_and_clock();
    int fd = open_known("program", O_RDONLY);
    REQUIRE(flock(fd, LOCK_EX) == 0);
    if (fork() == 0) _exit(close(fd) || flock(open("program", O_RDONLY), LOCK_EX));
    usleep(MS), read(fd, data, 1), close(fd), await_child();
}

// Ends only if the samples show that its work grows.
static void late_calibration(void) {
    warm_up_files_and_clock();
    volatile uint32_t work = 1000;
    for (uint64_t start = now_ns(); now_ns() - start < 500000; work *= 2) {
        REQUIRE(work > 0);
        now_ns();
    }
    printf("%u rounds at %lu\n", work, now_ns());
}

// The supervisor steps through this loop, and paces it by its number of instructions. One of these amounts of work is just
// below a threshold.
static void observed_loop(void) {
    warm_up_files_and_clock();
    int fd = open_known("program", O_RDONLY);
    for (int work = 31; work < 35; work++) {
        for (int round = 0; round < 40000; round++) {
            for (volatile int count = 0; count < work;) count++;
            now_ns(), lseek(fd, 0, SEEK_SET), read(fd, data, 1);
        }
        printf("%lu\n", now_ns()), usleep(MS);
    }
}

static void read_clock_often(void) {
    for (int round = 0; round < WARM_UP_ROUNDS; round++) {
        for (int reads = 0; reads < 13; reads++) clock_gettime(CLOCK_MONOTONIC, (struct timespec *)data);
        getpid();
    }
}

// A sample must not touch the guard page above the stack.
static void top_of_coroutine(void) {
    ucontext_t caller, coroutine;
    sigset_t all;
    struct sigaction action;
    char *stack = map_pages(17);
    warm_up_files_and_clock(), handle(SIGSEGV), sigfillset(&all), sigprocmask(SIG_BLOCK, &all, NULL);
    mprotect(stack + 16 * PAGE, PAGE, PROT_NONE), getcontext(&coroutine);
    coroutine.uc_stack = (stack_t){.ss_sp = stack, .ss_size = 16 * PAGE}, coroutine.uc_link = &caller;
    makecontext(&coroutine, read_clock_often, 0), swapcontext(&caller, &coroutine);
    sigaction(SIGSEGV, NULL, &action);
    EXPECT(action.sa_handler == count_signal, 1);
}

static uint64_t random_state, digest;
static int sockets[SOCKETS];

static int below(int bound) {
    random_state = random_state * 6364136223846793005u + 1442695040888963407u;
    return (random_state >> 33) % bound;
}

static void note(uint64_t value) { digest = (digest ^ value) * 1099511628211u; }

static void transfer(int fd) {
    int length = below(8) ? 1 + below(99) : ONE_OF(0, 1000, PAGE - 1, PAGE, PAGE + 1, 30000);
    int flags = below(8) ? ONE_OF(0, MSG_DONTWAIT, MSG_NOSIGNAL) : ONE_OF(MSG_PEEK, MSG_MORE);
    if (below(2)) {
        memset(data, below(256), length);
        return note(RESULT(below(2) ? write(fd, data, length) : send(fd, data, length, flags)));
    }
    long result = RESULT(below(2) ? read(fd, data, length) : recv(fd, data, length, flags));
    note(result);
    for (long index = 0; index < result; index++) note(data[index]);
}

static void disturb(int *fd) {
    int value = 0;
    struct tcp_info info = {0};
    switch (below(12)) {
    case 0: return set_option(*fd, IPPROTO_TCP, ONE_OF(TCP_NODELAY, TCP_CORK, TCP_QUICKACK), below(2));
    case 1: return set_option(*fd, SOL_SOCKET, ONE_OF(SO_SNDBUF, SO_RCVBUF), ONE_OF(1, 5000, 99000));
    case 2: return set_option(*fd, SOL_SOCKET, SO_RCVLOWAT, ONE_OF(1, 1, 1, 50));
    case 3: return note(ioctl(*fd, ONE_OF(FIONREAD, TIOCOUTQ), &value)), note(value);
    case 4: return note(poll(&(struct pollfd){*fd, ONE_OF(POLLIN, POLLOUT), 0}, 1, below(2)));
    case 5: return note(fcntl(*fd, F_SETFL, below(4) ? O_NONBLOCK : 0));
    case 6: return note(ioctl(*fd, FIONBIO, &(int){below(4)}));
    case 7: return note(usleep(ONE_OF(1, 200, 5 * MS, 45 * MS)));
    case 8: return note(below(9) ? 0 : send(*fd, "!", 1, MSG_OOB));
    case 9:
        value = fcntl(*fd, F_DUPFD, ONE_OF(0, sockets[below(SOCKETS)] % SLOTS + SLOTS));
        close(*fd), *fd = value;
        return;
    case 10:
        getsockopt(*fd, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){sizeof info});
        return note(info.tcpi_unacked), note(info.tcpi_rtt), note(info.tcpi_snd_cwnd);
    case 11:
        if (below(4)) return;
        if (fork() > 0) return await_child();
        for (int call = 0; call < 20; call++) transfer(sockets[below(SOCKETS)]);
        _exit(0);
    }
}

static void call_at_random(void) {
    int *fd = &sockets[below(SOCKETS)];
    if (below(16)) transfer(*fd); else disturb(fd);
    if (below(4) == 0) note(now_ns());
}

// Makes a socket nonblocking, and limits how long it waits after it has lost that flag.
static void prepare(int fd) {
    fcntl(fd, F_SETFL, O_NONBLOCK);
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){0, MS}, sizeof(struct timeval));
    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &(struct timeval){0, MS}, sizeof(struct timeval));
}

static void run_random(int calls) {
    for (int call = 0; call < calls; call++) {
        if (call < SOCKETS / 2 || below(500) == 0) {
            int *pair = &sockets[call % (SOCKETS / 2) * 2];
            if (pair[0]) close(pair[0]), close(pair[1]);
            connect_locally(pair, pair + 1), prepare(pair[0]), prepare(pair[1]);
            continue;
        }
        if (below(1000) == 0) shutdown(sockets[below(SOCKETS)], ONE_OF(SHUT_RD, SHUT_WR));
        call_at_random();
    }
    printf("digest %016lx at %lu\n", digest, now_ns());
}

static void use_file(int *fd) {
    static const char *const PATHS[] = {"program", "/proc/self/stat", "/proc/uptime", "/dev/zero", "/dev/urandom", "."};
    struct timespec time = {0};
    int value;
    switch (below(12)) {
    case 0: return close(*fd), note(*fd = open_known(PATHS[below(COUNT(PATHS))], O_RDONLY));
    case 1: return close(*fd), note(*fd = open(PATHS[below(COUNT(PATHS))], O_RDONLY));
    case 2: return value = dup(*fd), close(*fd), note(*fd = value);
    case 3: return note(isatty(*fd)), note(errno);
    case 4: return note(lseek(*fd, below(2), SEEK_SET));
    case 5: return note(below(200) ? 0 : usleep(ONE_OF(1, MS)));
    case 6:
        for (value = below(20); value > 0; value--) note(now_ns());
        return;
    case 7:
        clock_gettime(below(13), &time), note(time.tv_nsec);
        return note(gettimeofday(&(struct timeval){0}, NULL));
    default:
        value = RESULT(read(*fd, data, below(20)));
        return note(value), note(value > 0 ? data[0] : 0);
    }
}

// It rarely sleeps, so its reads of the clock are throttled, and its stops end turns and steps.
static void run_files(int calls) {
    int files[] = {-1, -1, -1};
    for (int call = 0; call < calls; call++) use_file(&files[below(COUNT(files))]);
    printf("digest %016lx at %lu\n", digest, now_ns());
}

static void run_peer(int id) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(PORT), .sin_addr = {inet_addr("10.0.0.1")}};
    int listener = id == 1 ? listen_at(&address) : usleep(100 * MS);
    for (int index = 0; index < SOCKETS; index++) {
        prepare(sockets[index] = id == 1 ? accept(listener, NULL, NULL) : connect_to(&address));
    }
    for (uint64_t end = now_ns() + 2000000000; now_ns() < end; usleep(below(4 * MS))) {
        for (int calls = below(50); calls > 0; calls--) call_at_random();
        if (below(200) == 0) shutdown(sockets[below(SOCKETS)], ONE_OF(SHUT_RD, SHUT_WR));
    }
    printf("digest %016lx at %lu\n", digest, now_ns());
    pause();
}

static const struct { const char *name; void (*run)(void); } CASES[] = {
    {"cleared-nonblocking", cleared_nonblocking},
    {"reused-fds", reused_fds},
    {"bad-pointers", bad_pointers},
    {"children", children},
    {"same-fd-in-child", same_fd_in_child},
    {"cancelled-thread", cancelled_thread},
    {"busy-loop", busy_loop},
    {"computing-and-spinning", computing_and_spinning},
    {"signal-driven-io", signal_driven_io},
    {"own-filter", own_filter},
    {"addresses", addresses},
    {"awkward-files", awkward_files},
    {"close-releases-lock", close_releases_lock},
    {"late-calibration", late_calibration},
    {"top-of-coroutine", top_of_coroutine},
};

int main(int count, char **arguments) {
    REQUIRE(count > 1);
    setvbuf(stdout, NULL, _IOLBF, 0), signal(SIGPIPE, SIG_IGN);
    random_state = count > 2 ? atoi(arguments[2]) : 0;
    if (strcmp(arguments[1], "random") == 0) return run_random(atoi(arguments[3])), 0;
    if (strcmp(arguments[1], "files") == 0) return run_files(atoi(arguments[3])), 0;
    if (strcmp(arguments[1], "loop") == 0) return observed_loop(), 0;
    if (strcmp(arguments[1], "peer") == 0) return run_peer(random_state), 0;
    int is_listing = strcmp(arguments[1], "--list") == 0;
    for (int index = 0; index < COUNT(CASES); index++) {
        if (is_listing) puts(CASES[index].name);
        if (strcmp(arguments[1], CASES[index].name) != 0) continue;
        connect_locally(&near, &far), warm_up();
        return CASES[index].run(), 0;
    }
    return !is_listing;
}
