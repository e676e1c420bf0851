// Makes the syscalls of the scenario that its argument names. `umask` marks where those of the loader end.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

#ifdef SYS_fork
#define raw_fork() syscall(SYS_fork)
#else
#define raw_fork() syscall(SYS_clone, SIGCHLD, 0, 0, 0, 0)
#endif

static char buffer[3000000];
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static int ends[2], counter, rounds = 1;

static void on_signal(int number) { write(ends[1], "!", 1); }

static void sleep_ms(long ms) { syscall(SYS_nanosleep, &(struct timespec){ms / 1000, ms % 1000 * 1000000}, NULL); }

static void files(void) {
    int fd = open("file", O_RDWR | O_CREAT | O_TRUNC, 0600);
    writev(fd, (struct iovec[]){{"a\"\n", 3}, {"\0\033\377", 3}}, 2);
    lseek(fd, 1, SEEK_SET);
    readv(fd, (struct iovec[]){{buffer, 2}, {buffer + 2, 100}}, 2);
    write(fd, memset(buffer, 'x', 1000), 1000);
    syscall(SYS_fstat, fd, buffer);
    syscall(SYS_write, fd, 8L, 1L);
    fsync(fd);
    unlink("file");
    close(fd);
    close(fd);
    open("missing", O_RDONLY);
    close(open("/proc/meminfo", O_RDONLY));
    pipe2(ends, O_CLOEXEC);
    poll(&(struct pollfd){ends[0], POLLIN}, 1, 20);
    write(ends[1], "hi", 2);
    poll(&(struct pollfd){ends[0], POLLIN}, 1, -1);
    read(ends[0], buffer, 10);
}

static void signals(void) {
    pipe2(ends, 0);
    for (int restarts = 1; restarts >= 0; restarts--) {
        sigaction(SIGALRM, &(struct sigaction){.sa_handler = on_signal, .sa_flags = restarts * SA_RESTART}, NULL);
        alarm(1);
        read(ends[0], buffer, 1);
    }
    if (raw_fork() == 0) {
        sleep_ms(100);
        _exit(3);
    }
    // The ignored SIGCHLD makes the supervisor restart this.
    sleep_ms(500);
    wait(&counter);
    int child = raw_fork();
    if (child == 0) pause();
    sleep_ms(10);
    kill(child, SIGKILL);
    wait(&counter);
    sigset_t alarms, others;
    sigemptyset(&alarms);
    sigaddset(&alarms, SIGALRM);
    sigprocmask(SIG_BLOCK, &alarms, &others);
    alarm(1);
    sleep_ms(1100);
    sigsuspend(&others);
    syscall(SYS_io_uring_setup, 0, 0);
    munlockall();
}

static void *count(void *unused) {
    for (int round = 0; round < rounds; round++) {
        pthread_mutex_lock(&lock);
        counter += write(2, "", 0) + 1;
        pthread_mutex_unlock(&lock);
    }
    return NULL;
}

static void *replace(void *unused) { return (void *)(long)execlp("echo", "echo", "replaced", NULL); }

static void threads(void) {
    pthread_t all[3];
    for (int index = 0; index < 3; index++) pthread_create(&all[index], NULL, count, NULL);
    signals();
    system("ls /proc/self/fd | cat");
    for (int index = 0; index < 3; index++) pthread_join(all[index], NULL);
    pthread_create(all, NULL, replace, NULL);
    pause();
}

static void serve(void) {
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    struct sockaddr_in address = {AF_INET, htons(80)};
    bind(fd, (void *)&address, sizeof address);
    listen(fd, 5);
    int peer = accept(fd, (void *)&address, &(socklen_t){sizeof address});
    write(2, buffer, recv(peer, buffer, 100, 0));
    sleep_ms(1000);
    close(peer);
    pthread_mutex_lock(&lock);
    count(NULL);
}

static void ask(void) {
    int fd = socket(AF_INET, SOCK_STREAM, 0), epoll = epoll_create1(0);
    struct sockaddr_in address = {AF_INET, htons(80), {inet_addr("10.0.0.1")}};
    connect(fd, (void *)&address, sizeof address);
    sendmsg(fd, &(struct msghdr){.msg_iov = &(struct iovec){"hello\n", 6}, .msg_iovlen = 1}, MSG_NOSIGNAL);
    epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &(struct epoll_event){EPOLLIN, {.u64 = 7}});
    epoll_pwait(epoll, (void *)buffer, 4, -1, NULL);
}

// The second write is larger than the pipe, so the watchdog has to step in.
static void maelstrom(void) {
    read(0, buffer, 1000);
    const char *sender = strstr(buffer, "master") ? "master" : "c0";
    const char *format = "{\"src\":\"s1\",\"dest\":\"%s\",\"body\":{\"type\":\"init_ok\",\"in_reply_to\":%d}}\n";
    write(1, buffer, sprintf(buffer, format, sender, atoi(strstr(buffer, "msg_id") + 8)));
    int length = 0;
    for (int line = 0; line < 3; line++) {
        length += sprintf(buffer + length, "{\"src\":\"s1\",\"dest\":\"s1\",\"body\":{\"type\":\"x\"}%400000s}\n", "");
    }
    write(1, buffer, length);
    open(getenv("SPLITBRAIN_DATA"), O_RDONLY);
    sleep_ms(1500);
    write(2, "last words\n", 11);
    *(volatile int *)0 = 0;
}

int main(int argc, char **argv) {
    umask(022);
    if (!strcmp(argv[1], "files") && !chdir(argv[2])) files();
    if (!strcmp(argv[1], "signals")) signals();
    if (!strcmp(argv[1], "threads")) rounds = atoi(argv[2]), threads();
    if (!strcmp(argv[1], "serve")) serve();
    if (!strcmp(argv[1], "ask")) ask();
    if (!strcmp(argv[1], "maelstrom")) maelstrom();
}
