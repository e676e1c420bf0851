// A client library for the store with changing members, as a driver. Usage: driver BUG IDS.
//
// It stays with a server until that fails a request. It repeats reads, and writes that were rejected or not sent.
// It asks for the members on each new connection, and from time to time, and never forgets a server.
#include "../requests.h"
#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <stdbool.h>
#include <time.h>
#include <unistd.h>

enum { MAX_ID = 30, CONNECT_MS = 1000, RESPONSE_MS = 1500, RETRIES_MS = 2000, PAUSE_MS = 50, REFRESH_MS = 1000 };

// UNSENT and REJECTED promise that the command has no effect. ABSENT is a key without a value.
typedef struct {
    enum { VALUE, ABSENT, UNSENT, REJECTED, FAILED, LOST, TIMED_OUT } kind;
    long long value;
} Response;

static const char *selected_bug;
static uint32_t known_servers;
static int server, connection = -1;
static int64_t refresh_ms;

static bool bug(const char *name) { return !strcmp(name, selected_bug); }

static int64_t now_ms(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec * 1000 + time.tv_nsec / 1000000;
}

static bool await(short event, int64_t deadline_ms) {
    int64_t wait_ms = deadline_ms - now_ms();
    return poll(&(struct pollfd){connection, event, 0}, 1, wait_ms > 0 ? wait_ms : 0) > 0;
}

static void leave_server(void) {
    if (connection >= 0) close(connection);
    connection = -1;
    do server = server % MAX_ID + 1;
    while (!(known_servers >> server & 1));
}

// Returns the length of the first response in `text`, or 0 if it is incomplete.
static size_t response_length(const char *text) {
    const char *end = strchr(text, '\n');
    if (end && text[0] == '$' && text[1] != '-') end = strchr(end + 1, '\n');
    return end ? end + 1 - text : 0;
}

static Response parse(const char *text) {
    if (text[0] == '-') return (Response){strstr(text, "TRYAGAIN") ? REJECTED : FAILED, 0};
    if (text[1] == '-') return (Response){ABSENT, 0};
    return (Response){VALUE, atoll(text[0] == '$' ? strchr(text, '\n') + 1 : text + 1)};
}

static Response exchange(const char *command) {
    ssize_t length = strlen(command);
    if (send(connection, command, length, MSG_NOSIGNAL) != length) return (Response){LOST, 0};
    int64_t deadline_ms = now_ms() + RESPONSE_MS;
    char text[MAX_LINE] = "";
    for (size_t size = 0; !response_length(text);) {
        if (!await(POLLIN, deadline_ms)) return (Response){TIMED_OUT, 0};
        ssize_t received = recv(connection, text + size, sizeof text - 1 - size, 0);
        if (received <= 0) return (Response){LOST, 0};
        size += received;
    }
    return parse(text);
}

static bool refresh_members(void) {
    Response response = exchange("*1\r\n$4\r\nlist\r\n");
    if (response.kind != VALUE) return false;
    known_servers |= response.value;
    refresh_ms = now_ms() + REFRESH_MS;
    return true;
}

static bool dial(void) {
    char name[16];
    sprintf(name, "s%d", server);
    struct addrinfo hints = {.ai_family = AF_INET, .ai_socktype = SOCK_STREAM}, *found;
    if (getaddrinfo(name, NULL, &hints, &found)) return false;
    struct sockaddr_in address = *(struct sockaddr_in *)found->ai_addr;
    freeaddrinfo(found);
    address.sin_port = htons(PORT);
    connection = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    if (connect(connection, (struct sockaddr *)&address, sizeof address) && errno != EINPROGRESS) return false;
    return await(POLLOUT, now_ms() + CONNECT_MS) && refresh_members();
}

static bool is_closed(void) {
    ssize_t size = recv(connection, &(char){0}, 1, MSG_PEEK);
    return size == 0 || (size < 0 && errno != EAGAIN);
}

static Response attempt(const char *command) {
    if (connection < 0 ? !dial() : is_closed()) return (Response){UNSENT, 0};
    Response response = exchange(command);
    if (response.kind <= ABSENT && now_ms() >= refresh_ms && !refresh_members()) leave_server();
    return response;
}

static Response perform(const char *command, bool is_read) {
    int64_t deadline_ms = now_ms() + RETRIES_MS;
    for (;;) {
        Response response = attempt(command);
        if (response.kind <= ABSENT) return response;
        if (response.kind == TIMED_OUT && bug("reuses-timed-out-connection")) return response;
        bool has_responded = response.kind == REJECTED || response.kind == FAILED;
        if (!has_responded || !bug("stays-with-isolated-server")) leave_server();
        bool may_repeat = is_read || response.kind <= REJECTED || (response.kind == LOST && bug("repeats-lost-write"));
        if (now_ms() >= deadline_ms || !may_repeat) return response;
        usleep(PAUSE_MS * 1000);
    }
}

static void write_result(const char *line, Response response, char *body) {
    char type = field(line, "type")[1];
    const char *quote = *field(line, "key") == '"' ? "\"" : "";
    if (response.kind > ABSENT) write_error(response.kind <= REJECTED ? UNAVAILABLE : UNKNOWN, body);
    else if (type == 'w') strcpy(body, "\"type\":\"write_ok\"");
    else if (response.kind == ABSENT) write_error(NO_VALUE, body);
    else if (type == 'r') sprintf(body, "\"type\":\"read_ok\",\"value\":%s%lld%s", quote, response.value, quote);
    else if (response.value) strcpy(body, "\"type\":\"cas_ok\"");
    else write_error(MISMATCH, body);
}

int main(int count, char **arguments) {
    for (char *id = count == 3 ? strtok(arguments[2], ",") : NULL; id; id = strtok(NULL, ","))
        if (atoi(id) >= 1 && atoi(id) <= MAX_ID) known_servers |= 1u << atoi(id);
    if (!known_servers) return fputs("usage: driver BUG IDS\n", stderr), 2;
    selected_bug = arguments[1];
    leave_server();
    char line[MAX_LINE], command[MAX_LINE], body[MAX_LINE];
    while (fgets(line, sizeof line, stdin)) {
        char type = field(line, "type")[1];
        if (type == 'i') continue;
        write_command(line, command);
        write_result(line, perform(command, type == 'r'), body);
        print_reply(line, body);
    }
}
