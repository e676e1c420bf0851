// A shop whose API charges each order once at a ledger, with switchable bugs.
// Usage: shop ledger DIRECTORY | shop api BUG | shop order ID... | shop health | shop once
#include <fcntl.h>
#include <netdb.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

enum { FAILED = 0, OK = 200, NOT_FOUND = 404 };
static const char *bug = "";

static int has(const char *name) { return !strcmp(bug, name); }

static void note(const char *what) { fprintf(stderr, "%ld s: %s\n", time(NULL) % 86400, what); }

static void set_timeout(int fd, int seconds) {
    struct timeval timeout = {seconds, 0};
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
}

static int call(const char *host, const char *request, int id) {
    struct addrinfo *address;
    if (getaddrinfo(host, "8000", NULL, &address)) exit(9);
    int fd = socket(AF_INET, SOCK_STREAM, 0), status = FAILED;
    char reply[64] = "";
    if (!has("no-timeout")) set_timeout(fd, has("patience") ? 80 : 5);
    if (!connect(fd, address->ai_addr, address->ai_addrlen)) {
        dprintf(fd, "%s/%d HTTP/1.1\r\n\r\n", request, id);
        if (read(fd, reply, sizeof reply - 1) > 0) sscanf(reply, "HTTP/1.1 %d", &status);
    }
    close(fd);
    return status;
}

static void respond(int fd, int status) { dprintf(fd, "HTTP/1.1 %d \r\n\r\n", status); }

static void serve(void (*handle)(int fd, int is_post, int id)) {
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(8000)};
    if (bind(listener, (struct sockaddr *)&address, sizeof address) || listen(listener, 64)) exit(9);
    note(access("1", F_OK) ? "starts empty" : "starts with a charge");
    for (;;) {
        int fd = accept(listener, NULL, NULL), id;
        char request[64] = "";
        set_timeout(fd, 100);
        if (read(fd, request, sizeof request - 1) > 0 && sscanf(request, "%*s /%*[a-z]/%d", &id) == 1)
            handle(fd, request[0] == 'P', id);
        close(fd);
    }
}

// It syncs nothing, so a power loss takes its charges.
static void ledger(int fd, int is_post, int id) {
    char name[16];
    sprintf(name, "%d", id);
    if (is_post) close(creat(name, 0644)), note("charges");
    respond(fd, access(name, F_OK) ? NOT_FOUND : OK);
}

static void charge(int id) {
    for (int pause = 1; call("ledger1", "POST /charges", id) != OK; pause += pause < 128 ? pause : 0) {
        if (has("exits")) puts("error: the ledger is away"), exit(3);
        if (has("no-retry")) return;
        if (has("gives-up") && pause == 128) sleep(100000);
        if (has("new-key")) id += 100;
        if (has("trusts-lookup") && call("ledger1", "GET /charges", id) != NOT_FOUND) return;
        sleep(pause);
    }
}

static void api(int fd, int is_post, int id) {
    if (has("replies-early")) respond(fd, OK), usleep(100000);
    time_t start = time(NULL);
    if (is_post) charge(id);
    if (has("impatient") && time(NULL) > start) charge(id + 100);
    if (!has("replies-early")) respond(fd, OK);
}

static void call_once(void) {
    note("starts");
    bug = "patience";
    if (time(NULL) % 86400 == 0) sleep(1), note(call("ledger1", "POST /charges", 1) == OK ? "gets the reply" : "fails");
    pause();
}

int main(int argc, char **argv) {
    signal(SIGPIPE, SIG_IGN);
    if (!strcmp(argv[1], "ledger") && !chdir(argv[2])) serve(ledger);
    if (!strcmp(argv[1], "api")) bug = argv[2], serve(api);
    if (!strcmp(argv[1], "health")) return call("api1", "GET /health", 0) != OK;
    if (!strcmp(argv[1], "once")) call_once();
    for (int i = 2; i < argc; i++)
        for (int pause = 1; call("api1", "POST /orders", atoi(argv[i])) != OK; pause += pause < 128 ? pause : 0)
            sleep(pause);
}
