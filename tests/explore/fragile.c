// Programs that exit under one kind of fault each, and a register store for `gateway=redis`.
// Usage: fragile VARIANT ID DIRECTORY
#include <arpa/inet.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

static const char *variant;

static int is(const char *name) { return !strcmp(variant, name); }

static void fail(const char *reason) {
    fprintf(stderr, "error: %s\n", reason);
    exit(1);
}

static struct sockaddr *address(const char *host) {
    static struct sockaddr_in in;
    in = (struct sockaddr_in){AF_INET, htons(6379), {inet_addr(host)}};
    return (struct sockaddr *)&in;
}

static int bound(int type) {
    int fd = socket(AF_INET, type, 0), on = 1;
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    bind(fd, address("0.0.0.0"), 16);
    listen(fd, 64);
    return fd;
}

static void mark_shutdown(int number) {
    fsync(creat("stopped", 0644));
    _exit(0);
}

// A full disk refuses only what needs a new page.
static int append_page(int fd) {
    static char page[4096];
    return write(fd, page, sizeof page) == sizeof page;
}

// It goes on for 6 s, because an earlier exit could be a correct shutdown after the disk error.
static void ignore_failed_writes(void) {
    for (int has_hole = 0, pages_after_hole = 0; pages_after_hole < 15; usleep(400000)) {
        int fd = open("log", O_WRONLY | O_CREAT | O_APPEND, 0644), is_written = append_page(fd);
        if (is_written && !fsync(fd) && has_hole) pages_after_hole++;
        has_hole |= !is_written;
        close(fd);
    }
    fail("the log has a hole");
}

// The marker exists for two milliseconds, which only a log line or an assertion reveals.
static void hold_marker_briefly(void) {
    if (!access("marker", F_OK)) fail("stale marker");
    sleep(5);
    if (!access("done", F_OK)) return;
    creat("marker", 0644);
    if (is("logged")) fputs("migrating\n", stderr);
    else dprintf(open(getenv("ANTITHESIS_SDK_LOCAL_OUTPUT"), O_WRONLY | O_APPEND),
                 "{\"antithesis_assert\": {\"message\": \"migrates\", \"assert_type\": \"sometimes\","
                 " \"must_hit\": true, \"hit\": true, \"condition\": true}}\n");
    usleep(2000);
    rename("marker", "done");
}

static void expect_whole_messages(int id) {
    static char message[4000];
    for (int fd; id == 2; close(fd), sleep(1))
        if (!connect(fd = socket(AF_INET, SOCK_STREAM, 0), address("10.0.0.1"), 16)) send(fd, message, 4000, 0);
    for (int listener = bound(SOCK_STREAM);;) {
        struct pollfd peer = {accept(listener, 0, 0), POLLIN};
        int length = poll(&peer, 1, 1000) ? read(peer.fd, message, 4000) : 0;
        if (length > 0 && length < 4000) fail("short read");
        close(peer.fd);
    }
}

static void expire_peer(int id) {
    char byte;
    for (int fd = bound(SOCK_DGRAM | SOCK_NONBLOCK), silence = 0;; silence++, sleep(1)) {
        sendto(fd, "x", 1, 0, address(id == 1 ? "10.0.0.2" : "10.0.0.1"), 16);
        for (; read(fd, &byte, 1) > 0; silence = 0)
            if (silence > 45) fail("the peer has expired");
    }
}

// The file has each value plus one, so that zero means none.
static void execute(int store, int client, char *request) {
    char *word[16], text[32];
    int words = 0;
    for (char *next = strtok(request, "\r\n"); next; next = strtok(0, "\r\n"))
        if (*next != '*' && *next != '$') word[words++] = next;
    if (!strcmp(word[0], "INFO")) return (void)dprintf(client, "-ERR unknown command\r\n");
    long offset = 8 * atol(word[words <= 3 ? 1 : 3]), old = 0, new = atol(word[words - 1]) + 1;
    if (pread(store, &old, 8, offset) < 0) fail("read");
    int writes = words == 3 || (words == 6 && old == atol(word[4]) + 1);
    static int journal;
    if (is("frozen") && !journal) journal = open("journal", O_WRONLY | O_CREAT | O_APPEND, 0644);
    if (writes && ((journal && !append_page(journal)) || pwrite(store, &new, 8, offset) < 0 || fsync(store))) {
        while (is("frozen")) pause();
        fail("write");
    }
    if (words == 3) dprintf(client, "+OK\r\n");
    else if (words == 6) dprintf(client, ":%d\r\n", old ? writes : -1);
    else if (old) dprintf(client, "$%d\r\n%s\r\n", sprintf(text, "%ld", old - 1), text);
    else dprintf(client, "$-1\r\n");
}

// Only s1 serves. `stuck` never does after a restart, and `slow` only after eight seconds.
static void serve(int id) {
    struct pollfd fds[256] = {{bound(SOCK_STREAM), POLLIN}};
    int store = open("store", O_RDWR | O_CREAT, 0644), count = 1;
    if (store < 0 || fsync(store)) fail("open");
    int is_stuck = is("stuck") && lseek(store, 0, SEEK_END) > 0;
    for (time_t started = time(0); poll(fds, count, -1);)
        for (int i = count; i--;) {
            char request[999] = "";
            if (!fds[i].revents) continue;
            if (i == 0) fds[count++] = (struct pollfd){accept(fds[0].fd, 0, 0), POLLIN};
            else if (read(fds[i].fd, request, 998) <= 0) close(fds[i].fd), fds[i] = fds[--count];
            else if (id != 1) dprintf(fds[i].fd, "-MOVED\r\n");
            else if (is_stuck || (is("slow") && time(0) - started < 8)) dprintf(fds[i].fd, "-LOADING\r\n");
            else execute(store, fds[i].fd, request);
        }
}

int main(int count, char **arguments) {
    int id = atoi(arguments[2]);
    variant = arguments[1];
    signal(SIGPIPE, SIG_IGN);
    if (chdir(arguments[3])) fail("chdir");
    if (is("date")) {
        for (time_t before = 0; time(0) >= before; usleep(250000)) before = time(0);
        fail("the date went back");
    }
    if (is("shutdown")) {
        if (!access("stopped", F_OK)) fail("stale marker");
        signal(SIGTERM, mark_shutdown);
    }
    if (is("deaf")) signal(SIGTERM, SIG_IGN);
    if (is("writes")) ignore_failed_writes();
    if (is("logged") || is("asserted")) hold_marker_briefly();
    if (is("reads")) expect_whole_messages(id);
    if (is("expiry")) expire_peer(id);
    serve(id);
}
