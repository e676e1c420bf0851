// For each seed, threads of a subject wait for random sockets and timers, with a timeout. The subject is paused past
// that timeout, while a peer makes random calls. Prints what each thread then finds, in one line per seed.
//
//   program --native FIRST COUNT    runs both, and pauses with SIGSTOP and SIGCONT
//   program 1 FIRST COUNT           is the subject at s1, which the script pauses from second 1 to 6 of every 10
//   program 2 FIRST COUNT           is the peer at s2
//
// On Linux, SIGCONT makes some waits fail with EINTR. They are repeated, as runtimes do.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <errno.h>
#include <net/if.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <unistd.h>

#define REQUIRE(condition) ({ if (!(condition)) { perror(#condition); _exit(1); } })

enum { THREADS = 3, FILES_PER_THREAD = 2, FILES = THREADS * FILES_PER_THREAD, MAX_BURST = 3, PORT = 7000 };
enum { PERIOD_MS = 10000, SETUP_AT_MS = 500, CALLS_AT_MS = 1500, CALLS_FOR_MS = 4000, TIMEOUT_MS = 3000 };
enum { FIRST_NATIVE_TIMEOUT_MS = 20, BURST_INTERVAL_US = 200 };

static struct File {
    enum { TCP, UDP, TIMER } kind;
    int fd;
} files[FILES];

static struct Waiter {
    enum { READ, POLL, SELECT, EPOLL, SLEEP, WAIT_KINDS } kind;
    struct File *files;
    pthread_t thread;
    char report[1024];
} waiters[THREADS];

static uint64_t random_state;
static int timeout_ms = TIMEOUT_MS, listener;
static struct sockaddr_in peer = {.sin_family = AF_INET};

// SplitMix64
static int below(int bound) {
    uint64_t bits = random_state += 0x9e3779b97f4a7c15;
    bits = (bits ^ bits >> 30) * 0xbf58476d1ce4e5b9;
    bits = (bits ^ bits >> 27) * 0x94d049bb133111eb;
    return (bits ^ bits >> 31) % bound;
}

static void plan(long seed) {
    random_state = seed;
    for (int index = 0; index < FILES; index++) files[index].kind = (int[]){TCP, TCP, TCP, UDP, TIMER}[below(5)];
    for (int index = 0; index < THREADS; index++)
        waiters[index] = (struct Waiter){.kind = below(WAIT_KINDS), .files = &files[index * FILES_PER_THREAD]};
}

static long now_ms(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec * 1000 + time.tv_nsec / 1000000;
}

static void sleep_until(long ms) {
    clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &(struct timespec){ms / 1000, ms % 1000 * 1000000}, NULL);
}

// The subject

static int wait_once(const struct Waiter *waiter) {
    int first = waiter->files[0].fd, second = waiter->files[1].fd;
    struct timeval timeout = {timeout_ms / 1000, timeout_ms % 1000 * 1000};
    if (waiter->kind == READ) {
        setsockopt(first, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
        return read(first, (char[64]){0}, 64);
    }
    if (waiter->kind == POLL) return poll((struct pollfd[]){{first, POLLIN, 0}, {second, POLLIN, 0}}, 2, timeout_ms);
    if (waiter->kind == SELECT) {
        fd_set set = {0};
        FD_SET(first, &set);
        FD_SET(second, &set);
        return select(FD_SETSIZE, &set, NULL, NULL, &timeout);
    }
    if (waiter->kind == EPOLL) {
        int instance = epoll_create1(0);
        epoll_ctl(instance, EPOLL_CTL_ADD, first, &(struct epoll_event){.events = EPOLLIN});
        epoll_ctl(instance, EPOLL_CTL_ADD, second, &(struct epoll_event){.events = EPOLLIN | EPOLLET});
        int count = epoll_wait(instance, (struct epoll_event[2]){0}, 2, timeout_ms);
        close(instance);
        return count;
    }
    // This ends before the peer's first call.
    return poll(NULL, 0, timeout_ms / 4);
}

static void print_result(FILE *report, const char *call, int result) {
    if (result < 0) fprintf(report, "; %s=%s", call, strerrorname_np(errno));
    else fprintf(report, "; %s=%d", call, result);
}

static void *wait_and_drain(void *argument) {
    static const char *const WAITS[] = {"read", "poll", "select", "epoll_wait", "sleep"};
    static const char *const READS[] = {"read(tcp)", "read(udp)", "read(timer)"};
    struct Waiter *waiter = argument;
    FILE *report = fmemopen(waiter->report, sizeof waiter->report, "w");
    print_result(report, WAITS[waiter->kind], TEMP_FAILURE_RETRY(wait_once(waiter)));
    for (struct File *file = waiter->files; file < waiter->files + FILES_PER_THREAD; file++) {
        ioctl(file->fd, FIONBIO, &(int){1});
        int result;
        do {
            result = read(file->fd, (char[64]){0}, 64);
            print_result(report, READS[file->kind], result);
        } while (result > 0);
    }
    fclose(report);
    return NULL;
}

// These ports are below the ephemeral ones, which the peer's sockets take at random in a native run.
static in_port_t udp_port_of(const struct File *file) {
    return htons(PORT + (file - files));
}

static int open_file(const struct File *file) {
    if (file->kind == TIMER) {
        int timer = timerfd_create(CLOCK_MONOTONIC, 0);
        struct itimerspec once = {.it_value = {timeout_ms / 1000, timeout_ms % 1000 * 1000000}};
        REQUIRE(timerfd_settime(timer, 0, &once, NULL) == 0);
        return timer;
    }
    int stream = socket(AF_INET, SOCK_STREAM, 0);
    REQUIRE(connect(stream, &peer, sizeof peer) == 0);
    if (file->kind == TCP) return stream;
    // The connection only tells the peer the address.
    struct sockaddr_in own;
    getsockname(stream, &own, &(socklen_t){sizeof own});
    own.sin_port = udp_port_of(file);
    int datagrams = socket(AF_INET, SOCK_DGRAM, 0);
    REQUIRE(bind(datagrams, &own, sizeof own) == 0);
    close(stream);
    return datagrams;
}

static void start_waiters(void) {
    for (int index = 0; index < FILES; index++) files[index].fd = open_file(&files[index]);
    for (int index = 0; index < THREADS; index++)
        REQUIRE(pthread_create(&waiters[index].thread, NULL, wait_and_drain, &waiters[index]) == 0);
}

static void print_reports(long seed) {
    printf("%ld:", seed);
    for (int index = 0; index < THREADS; index++) {
        pthread_join(waiters[index].thread, NULL);
        fputs(waiters[index].report, stdout);
    }
    puts("");
    fflush(stdout);
}

static void close_files(void) {
    for (int index = 0; index < FILES; index++) close(files[index].fd);
}

// The peer

static void start_listening(void) {
    listener = socket(AF_INET, SOCK_STREAM, 0);
    setsockopt(listener, SOL_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    REQUIRE(bind(listener, &peer, sizeof peer) == 0 && listen(listener, FILES) == 0);
}

static void accept_files(void) {
    for (struct File *file = files; file < files + FILES; file++) {
        struct sockaddr_in subject;
        file->fd = file->kind == TIMER ? -1 : accept(listener, &subject, &(socklen_t){sizeof subject});
        if (file->kind != UDP) continue;
        close(file->fd);
        file->fd = socket(AF_INET, SOCK_DGRAM, 0);
        subject.sin_port = udp_port_of(file);
        REQUIRE(connect(file->fd, &subject, sizeof subject) == 0);
    }
}

// A call that fails sends nothing.
static void make_call(struct File *file) {
    int choice = below(6);
    if (choice == 0) {
        shutdown(file->fd, SHUT_WR);
    } else if (choice == 1) {
        setsockopt(file->fd, SOL_SOCKET, SO_LINGER, &(struct linger){1, 0}, sizeof(struct linger));
        close(file->fd);
        file->fd = -1;
    } else {
        send(file->fd, "abcde", choice, MSG_NOSIGNAL);
    }
}

// Spreads the calls over a time, so that some come after the subject's deadline. Those on one socket come in a burst:
// a paused node acknowledges nothing, so the peer sends no new data after its first retransmission timeout.
static void make_calls(int duration_ms) {
    int first = below(FILES);
    for (int index = 0; index < FILES; index++) {
        for (int calls = below(MAX_BURST + 1); calls > 0; calls--) {
            make_call(&files[(first + index) % FILES]);
            usleep(BURST_INTERVAL_US);
        }
        usleep(duration_ms * 1000 / FILES);
    }
}

// Runs

// Returns false if the host was so busy that a wait may have ended before the pause.
static bool run_natively(long seed) {
    plan(seed);
    long start = now_ms();
    pid_t subject = fork();
    if (subject == 0) {
        start_waiters();
        usleep(timeout_ms * 1000 / 16);
        kill(getpid(), SIGSTOP);
        print_reports(seed);
        _exit(0);
    }
    accept_files();
    int status;
    REQUIRE(waitpid(subject, &status, WUNTRACED) == subject && WIFSTOPPED(status));
    bool is_in_time = now_ms() - start < timeout_ms / 4;
    if (is_in_time) make_calls(timeout_ms * 3 / 2);
    kill(subject, is_in_time ? SIGCONT : SIGKILL);
    waitpid(subject, NULL, 0);
    close_files();
    return is_in_time;
}

static void enter_native_network(void) {
    REQUIRE(unshare(CLONE_NEWUSER | CLONE_NEWNET) == 0);
    int fd = socket(AF_INET, SOCK_DGRAM, 0);
    REQUIRE(ioctl(fd, SIOCSIFFLAGS, &(struct ifreq){.ifr_name = "lo", .ifr_flags = IFF_UP}) == 0);
    // On one CPU, loopback packets are handled in order, before the call that sent them returns.
    cpu_set_t cpus = {0};
    CPU_SET(sched_getcpu(), &cpus);
    REQUIRE(sched_setaffinity(0, sizeof cpus, &cpus) == 0);
}

static void run_supervised(long seed, bool is_subject, long start) {
    plan(seed);
    if (is_subject) {
        sleep_until(start + SETUP_AT_MS);
        start_waiters();
        print_reports(seed);
    } else {
        accept_files();
        sleep_until(start + CALLS_AT_MS);
        make_calls(CALLS_FOR_MS);
    }
    sleep_until(start + PERIOD_MS);
    close_files();
}

int main(int count, char **arguments) {
    REQUIRE(count == 4);
    bool is_native = !strcmp(arguments[1], "--native"), is_subject = !strcmp(arguments[1], "1");
    long first = atol(arguments[2]), end = first + atol(arguments[3]), start = now_ms();
    peer.sin_port = htons(PORT);
    peer.sin_addr.s_addr = inet_addr(is_native ? "127.0.0.1" : "10.0.0.2");
    if (is_native) enter_native_network();
    if (is_subject) REQUIRE(freopen("supervised", "w", stdout));
    else start_listening();
    for (long seed = first; seed < end; seed++) {
        if (is_native) {
            timeout_ms = FIRST_NATIVE_TIMEOUT_MS;
            while (!run_natively(seed)) timeout_ms *= 2;
        } else {
            run_supervised(seed, is_subject, start + (seed - first) * PERIOD_MS);
        }
    }
    if (!is_native) pause();
}
