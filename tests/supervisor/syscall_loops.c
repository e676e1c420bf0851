// Repeats a syscall in vain, until a second thread ends the wait after 20 s. Prints how late the loop has ended, and
// whether it took few rounds.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

static volatile int done;
static struct timespec end;
static struct sockaddr_in address = {.sin_family = AF_INET};

static void *finish(void *unused) {
    sleep(20);
    clock_gettime(CLOCK_MONOTONIC, &end);
    done = 1;
    return unused;
}

static int connected(int port) {
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    address.sin_port = htons(port);
    connect(fd, (struct sockaddr *)&address, sizeof address);
    return fd;
}

int main(int count, char **words) {
    char byte, *kind = words[count - 1];
    struct stat status;
    pthread_t thread;
    signal(SIGPIPE, SIG_IGN);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    address.sin_port = htons(80);
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    bind(listener, (struct sockaddr *)&address, sizeof address);
    listen(listener, 2);
    close(connected(80));
    int closed = accept(listener, NULL, NULL), open = connected(80);
    struct pollfd silent = {open, POLLIN}, ready = {closed, POLLIN};
    pthread_create(&thread, NULL, finish, NULL);
    long rounds = 0;
    for (; !done; rounds++) {
        if (!strcmp(kind, "refused")) close(connected(81));
        if (!strcmp(kind, "eof")) poll(&ready, 1, -1), recv(closed, &byte, 1, 0);
        if (!strcmp(kind, "epipe")) send(closed, "x", 1, 0);
        if (!strcmp(kind, "empty")) recv(open, &byte, 1, MSG_DONTWAIT);
        if (!strcmp(kind, "poll")) poll(&silent, 1, 0);
        if (!strcmp(kind, "yield")) sched_yield();
        if (!strcmp(kind, "sleep")) usleep(0);
        if (!strcmp(kind, "access")) access("missing", F_OK);
        if (!strcmp(kind, "stat")) stat(".", &status);
    }
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    long late = (now.tv_sec - end.tv_sec) * 1000 + (now.tv_nsec - end.tv_nsec) / 1000000;
    printf("%s: %ld ms late, after %s rounds\n", kind, late, rounds < 6000 ? "few" : "many");
}
