// A node that shows what faults do to it.
//
//   probe json                    a server for Maelstrom
//   probe serve|daemon PORT DATA  a server on UDP and TCP, which logs each word and its latency in DATA/arrivals
//   probe udp|tcp HOST PORT WORD  sends a word
//   probe ask HOST PORT REQUEST   exits with 0 if the server performs the request
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum { WRITES = 16, WRITE_BYTES = 64, LOG_BYTES = WRITES * WRITE_BYTES, SLOW_MS = 500, HOUR_MS = 3600000 };

static long start_ms;

static int is(const char *one, const char *other) { return strcmp(one, other) == 0; }

static long now_ms(void) {
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static int append(void) {
    char bytes[WRITE_BYTES];
    memset(bytes, 'x', sizeof bytes);
    int fd = open("log", O_WRONLY | O_CREAT | O_APPEND, 0600), ok = 1;
    for (int count = 0; count < WRITES; count++) ok &= write(fd, bytes, sizeof bytes) == sizeof bytes;
    ok &= fsync(fd) == 0;
    close(fd);
    return ok;
}

static size_t intact_bytes(void) {
    char bytes[LOG_BYTES + 1] = "";
    int fd = open("log", O_RDONLY);
    ssize_t length = read(fd, bytes, LOG_BYTES);
    close(fd);
    return length > 0 ? strspn(bytes, "x") : 0;
}

static int perform(const char *request) {
    long before = now_ms();
    if (is(request, "store")) return append();
    if (is(request, "slow")) return append() && now_ms() - before >= SLOW_MS;
    if (is(request, "intact")) return intact_bytes() == LOG_BYTES;
    if (is(request, "exists")) return intact_bytes() > 0;
    if (is(request, "ahead")) return before - start_ms > HOUR_MS;
    return is(request, "init") || is(request, "send") || is(request, "generate");
}

// Copies the string or number after a key.
static int field(const char *line, const char *key, char value[32]) {
    const char *found = strstr(line, key);
    if (!found) return 0;
    found += strlen(key);
    return sscanf(found + strspn(found, "\": "), "%31[^\",}]", value) == 1;
}

static int serve_json(void) {
    char line[4096], from[32], self[32], type[32], id[32], to[32], word[32];
    int generated = 0;
    while (fgets(line, sizeof line, stdin)) {
        if (!field(line, "\"msg_id\"", id)) continue;
        field(line, "\"src\"", from);
        field(line, "\"dest\"", self);
        field(line, "\"type\"", type);
        if (field(line, "\"to\"", to) && field(line, "\"word\"", word)) {
            printf("{\"src\":\"%s\",\"dest\":\"%s\",\"body\":{\"type\":\"write\",\"key\":\"%s\",\"value\":1}}\n", self, to, word);
        }
        int ok = perform(type);
        printf("{\"src\":\"%s\",\"dest\":\"%s\",\"body\":{\"in_reply_to\":%s,", self, from, id);
        if (is(type, "generate")) printf("\"id\":\"%s-%d\",", self, generated++);
        if (ok) printf("\"type\":\"%s_ok\"}}\n", type);
        else printf("\"type\":\"error\",\"code\":14}}\n");
        fflush(stdout);
    }
    return 0;
}

static int bound(int type, int port) {
    struct sockaddr_in6 v6 = {.sin6_family = AF_INET6, .sin6_port = htons(port)};
    struct sockaddr_in v4 = {.sin_family = AF_INET, .sin_port = htons(port)};
    int fd = socket(AF_INET6, type, 0);
    if (bind(fd, (struct sockaddr *)&v6, sizeof v6) == 0) return fd;
    fd = socket(AF_INET, type, 0);
    if (bind(fd, (struct sockaddr *)&v4, sizeof v4) != 0) exit(1);
    return fd;
}

static int log_arrival(const char *text) {
    char word[32];
    long sent_ms;
    if (sscanf(text, "%31s %ld", word, &sent_ms) != 2) return 0;
    FILE *file = fopen("arrivals", "a");
    fprintf(file, "%s %ld\n", word, now_ms() - sent_ms);
    fclose(file);
    return 1;
}

static int serve(int port, int is_daemon) {
    struct pollfd fds[] = {{bound(SOCK_DGRAM, port), POLLIN, 0}, {bound(SOCK_STREAM, port), POLLIN, 0}};
    listen(fds[1].fd, 16);
    if (is_daemon && fork() != 0) return 0;
    for (;;) {
        char text[64] = "";
        if (poll(fds, 2, -1) <= 0) continue;
        if (fds[0].revents) {
            struct sockaddr_storage peer;
            socklen_t length = sizeof peer;
            recvfrom(fds[0].fd, text, sizeof text - 1, 0, (struct sockaddr *)&peer, &length);
            if (!log_arrival(text)) sendto(fds[0].fd, perform(text) ? "y" : "n", 1, 0, (struct sockaddr *)&peer, length);
        } else {
            int fd = accept(fds[1].fd, NULL, NULL);
            if (read(fd, text, sizeof text - 1) > 0) log_arrival(text);
            close(fd);
        }
    }
}

// Connects by IPv6 if the host has such an address.
static int connected(int type, const char *host, const char *port) {
    struct addrinfo hints = {.ai_socktype = type}, *address;
    if (getaddrinfo(host, port, &hints, &address) != 0) exit(2);
    while (address->ai_family != AF_INET6 && address->ai_next) address = address->ai_next;
    int fd = socket(address->ai_family, type, 0);
    return connect(fd, address->ai_addr, address->ai_addrlen) == 0 ? fd : -1;
}

int main(int count, char **words) {
    start_ms = now_ms();
    if (count == 2) return chdir(getenv("SPLITBRAIN_DATA")) || serve_json();
    if (count == 4) return chdir(words[3]) || serve(atoi(words[2]), is(words[1], "daemon"));
    int fd = connected(is(words[1], "tcp") ? SOCK_STREAM : SOCK_DGRAM, words[2], words[3]);
    if (!is(words[1], "ask")) {
        dprintf(fd, "%s %ld", words[4], start_ms);
        return 0;
    }
    char reply;
    dprintf(fd, "%s", words[4]);
    return read(fd, &reply, 1) != 1 || reply != 'y';
}
