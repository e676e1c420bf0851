// A server that appends each request to a log, and its client. Their syscalls on files and sockets do not depend on the
// version of the C library.

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>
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

static int connect_to(const char *host, int port) {
    struct sockaddr_in address = address_of(host, port);
    struct timeval limit = {.tv_sec = 2};
    int fd = check(socket(AF_INET, SOCK_STREAM, 0));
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
    int fd = connect_to(host, port);
    check(write(fd, request, strlen(request)));
    check(read(fd, response, sizeof response - 1));
    puts(response);
    close(fd);
}

int main(int count, char **words) {
    setlinebuf(stdout);
    if (count == 4 && !strcmp(words[1], "serve")) serve(words[2], atoi(words[3]));
    else if (count == 4 && !strcmp(words[1], "append")) append(words[2], 7000, words[3]);
    else return 2;
}
