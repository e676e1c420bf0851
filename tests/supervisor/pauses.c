// The programs of pauses.rs. `program MODE 1` waits at s1, which is paused, for `program MODE 2` at s2.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const char *mode;
static volatile sig_atomic_t has_alarm;

static bool is(const char *name) { return !strcmp(mode, name); }

static void on_alarm(int signal) { has_alarm = signal; }

// Makes a timer the first event that waits for the paused node.
static void *tick(void *unused) {
    usleep(1000000);
    while (is("busy")) close(socket(AF_INET, SOCK_DGRAM, 0));
    usleep(20000);
    puts("tick");
    return unused;
}

static int check(const char *call, int result) {
    if (result >= 0) return result;
    printf("%s: %s\n", call, strerrorname_np(errno));
    exit(1);
}

static int open_connection(bool listens, const char *host, int timeout_seconds) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(80), .sin_addr = {inet_addr(host)}};
    struct timeval timeout = {timeout_seconds, 0};
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
    if (listens) {
        bind(fd, &address, sizeof address);
        listen(fd, 1);
        return check("accept", accept(fd, NULL, NULL));
    }
    usleep(is("connect") ? 950000 : is("accept") ? 850000 : 100000);
    check("connect", connect(fd, &address, sizeof address));
    return fd;
}

// A Maelstrom node that responds to each request with the number of its waits that have timed out.
static void serve_stdin(void) {
    char line[1024], client[16];
    setbuf(stdin, NULL);
    for (int timeouts = 0;;) {
        while (poll(&(struct pollfd){0, POLLIN, 0}, 1, 3000) == 0) timeouts++;
        if (!fgets(line, sizeof line, stdin)) exit(0);
        sscanf(line, "{\"src\":\"%15[^\"]", client);
        int id = atoi(strchr(strstr(line, "msg_id"), ':') + 1);
        const char *type = strstr(line, "init") ? "init_ok" : "read_ok";
        printf("{\"src\":\"n0\",\"dest\":\"%s\",\"body\":{\"type\":\"%s\",\"in_reply_to\":%d,\"value\":%d}}\n", client,
               type, id, timeouts);
    }
}

static void wait_for_peer(const char *host) {
    pthread_create(&(pthread_t){0}, NULL, tick, NULL);
    signal(SIGALRM, on_alarm);
    if (is("alarm")) alarm(4);
    int fd = open_connection(is("accept"), host, 3);
    if (is("user-timeout")) {
        setsockopt(fd, SOL_TCP, TCP_USER_TIMEOUT, &(int){2000}, sizeof(int));
        usleep(750000);
        send(fd, "?", 1, 0);
    }
    if (!is("connect")) check("recv", TEMP_FAILURE_RETRY(recv(fd, &(char){0}, 1, 0)));
    puts(is("alarm") && !has_alarm ? "no alarm" : "done");
    send(fd, "!", 1, 0);
    mode = "over";
}

int main(int count, char **arguments) {
    setlinebuf(stdout);
    if (count == 1) serve_stdin();
    mode = arguments[1];
    const char *host = is("accept") ? "10.0.0.1" : "10.0.0.2";
    if (atoi(arguments[2]) == 1) {
        wait_for_peer(host);
    } else {
        int fd = open_connection(!is("accept"), host, 0);
        sleep(1);
        send(fd, "!", 1, 0);
    }
    for (;;) pause();
}
