// The program of the scripts in this directory. Its output and its syscalls on files and sockets do not depend on the
// version of the C library.

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

static long check(long result) {
    if (result < 0) {
        printf("error %d\n", errno);
        exit(1);
    }
    return result;
}

static struct sockaddr_in address_of(const char *host, int port) {
    return (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {inet_addr(host)}};
}

static int connect_to(int type, const char *host, int port) {
    struct sockaddr_in address = address_of(host, port);
    struct timeval limit = {.tv_sec = 2};
    int fd = check(socket(AF_INET, type, 0));
    check(setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit));
    check(setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit));
    check(connect(fd, (struct sockaddr *)&address, sizeof address));
    return fd;
}

// Appends each request to a log, and responds with the log. Only a request that ends with `!` is synced.
static void serve(const char *directory, int port) {
    int parent = check(open(directory, O_RDONLY));
    int log = check(openat(parent, "log", O_RDWR | O_CREAT | O_APPEND, 0644));
    check(fsync(parent));
    struct sockaddr_in address = address_of("0.0.0.0", port);
    int listener = check(socket(AF_INET, SOCK_STREAM, 0));
    check(setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)));
    check(bind(listener, (struct sockaddr *)&address, sizeof address));
    check(listen(listener, 8));
    for (;;) {
        char text[256];
        int client = check(accept(listener, NULL, NULL));
        long length = read(client, text, sizeof text);
        if (length > 0) {
            check(write(log, text, length));
            if (text[length - 1] == '!') check(fsync(log));
            send(client, text, check(pread(log, text, sizeof text, 0)), MSG_NOSIGNAL);
        }
        close(client);
    }
}

static void append(const char *host, int port, const char *request) {
    char response[256] = "";
    int fd = connect_to(SOCK_STREAM, host, port);
    check(write(fd, request, strlen(request)));
    check(read(fd, response, sizeof response - 1));
    puts(response);
    close(fd);
}

// Appends each typed line, `PORT TEXT`, at a server on this machine.
static void console(void) {
    char text[64];
    for (int port; scanf("%d %63s", &port, text) == 2;) append("127.0.0.1", port, text);
}

static void print_bytes(const unsigned char *bytes, long length) {
    for (long index = 0; index < length; index++) printf("%02x", bytes[index]);
    puts("");
}

// Prints the name server's response to a query.
static void resolve(char *name, int type) {
    unsigned char message[512] = {0x12, 0x34, 0x01, 0x20, 0, 1};
    char *end = (char *)message + 12;
    for (char *label = strtok(name, "."); label; label = strtok(NULL, ".")) {
        *end++ = strlen(label);
        end = stpcpy(end, label);
    }
    end[2] = type;
    end[4] = 1;
    int fd = connect_to(SOCK_DGRAM, "10.192.0.53", 53);
    check(write(fd, message, end + 5 - (char *)message));
    print_bytes(message, check(read(fd, message, sizeof message)));
}

static void *tick(void *milliseconds) {
    for (int round = 0; round < 3; round++) {
        struct timespec now;
        usleep((long)milliseconds * 1000);
        clock_gettime(CLOCK_REALTIME, &now);
        printf("every %ld ms: %ld.%02ld\n", (long)milliseconds, now.tv_sec, now.tv_nsec / 10000000);
    }
    return NULL;
}

static void tick_in_two_threads(void) {
    pthread_t other;
    pthread_create(&other, NULL, tick, (void *)700);
    tick((void *)500);
    pthread_join(other, NULL);
}

int main(int count, char **words) {
    setlinebuf(stdout);
    if (count == 4 && !strcmp(words[1], "serve")) serve(words[2], atoi(words[3]));
    else if (count == 4 && !strcmp(words[1], "append")) append(words[2], 7000, words[3]);
    else if (count == 4 && !strcmp(words[1], "resolve")) resolve(words[2], atoi(words[3]));
    else if (count == 2 && !strcmp(words[1], "console")) console();
    else if (count == 2 && !strcmp(words[1], "tick")) tick_in_two_threads();
    else return 2;
}
