// The event loop, with one connection to each peer and the clients of the redis gateway.
//
// The server with the lower id dials, and sends nothing until it is greeted. An abandoned connection that is accepted
// late therefore delivers no old message. Silent links are replaced, so recovery does not wait for TCP's backoff.
// Under DYNAMIC, an address identifies nobody. A server then dials the port for clients, and says `PEER FROM TO`. If it
// has the higher id, that only asks the other to dial, which may not know of it yet.
// Deliberately missing: pipelined requests, and Lua. A script of six words is a CAS, and one of four is a GET.
#include "node.h"
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <signal.h>
#include <sys/random.h>

enum { CLIENT_PORT = 6379, PEER_PORT = 7000, SUBNET = 10 << 24, FIRST_CLIENT = SERVERS + 1 };
enum { MAX_CONNECTIONS = 512, MAX_IN_FLIGHT = 100, MAX_BUFFER = 1 << 26, MAX_RECORDS = 1 << 20, MAX_WORDS = 6 };
enum { FIRST_DIAL_MS = 20, DIAL_TIMEOUT_MS = 2000, MAX_WAIT_MS = 60000, INVITATION_MS = 5000 };

typedef struct {
    char *bytes;
    size_t size;
} Buffer;

typedef struct {
    int fd; // 0 if closed.
    Buffer input, output;
    int64_t deadline_ms; // Of a client's request, a link's silence, or the pause before dialing.
    int64_t sent_ms;
    int64_t invited_until_ms; // The peer has asked for a link.
    uint32_t address; // The one that was dialed.
    int dials;
    bool greeted, waiting;
    Request request;
    int forwarded_to; // The peer that has the request, or 0.
} Connection;

int self, version = 1;
Servers first_members, wanted_peers;
int64_t now_ms;
static int64_t wake_ms, last_id;
static const char *selected_bug;
static Connection connections[MAX_CONNECTIONS]; // Peers by id, then clients.
static int slots = FIRST_CLIENT, in_flight;
static volatile sig_atomic_t stopping;

bool bug(const char *name) { return !strcmp(name, selected_bug); }
int64_t unique_id(void) { return ++last_id; }
bool connected(int peer) { return connections[peer].greeted; }

int64_t clock_ms(clockid_t clock) {
    struct timespec time;
    clock_gettime(clock, &time);
    return time.tv_sec * 1000 + time.tv_nsec / 1000000;
}

bool due(int64_t deadline_ms) {
    if (deadline_ms > now_ms) wake_ms = MIN(wake_ms, deadline_ms);
    return deadline_ms <= now_ms;
}

static void extend(Buffer *buffer, const void *bytes, size_t size) {
    if (!size) return;
    buffer->bytes = realloc(buffer->bytes, buffer->size + size + 1);
    if (!buffer->bytes) die("out of memory");
    memcpy(buffer->bytes + buffer->size, bytes, size);
    buffer->size += size;
    buffer->bytes[buffer->size] = 0;
}

static void consume(Buffer *buffer, size_t size) {
    buffer->size -= size;
    memmove(buffer->bytes, buffer->bytes + size, buffer->size + 1);
}

void disconnect(int slot) {
    Connection *connection = &connections[slot];
    if (connection->greeted) say("lost the link to server %d", slot);
    if (connection->greeted && bug("lost-link-invites-retry"))
        for (Connection *client = connections + FIRST_CLIENT; client < connections + slots; client++)
            if (client->waiting && client->forwarded_to == slot) reject(client->request);
    if (connection->fd) close(connection->fd);
    if (connection->waiting) in_flight--;
    if (slot >= FIRST_CLIENT || !bug("keeps-partial-message")) connection->input.size = 0;
    connection->fd = connection->output.size = 0;
    connection->greeted = connection->waiting = false;
    connection->deadline_ms = now_ms + REDIAL_MS;
    due(connection->deadline_ms);
}

void post(int peer, Message message, const Record *records) {
    if (!connected(peer)) return;
    extend(&connections[peer].output, &message, sizeof message);
    extend(&connections[peer].output, records, message.count * sizeof(Record));
    connections[peer].sent_ms = now_ms;
}

static void respond(Connection *client, Result result) {
    char text[64], number[24];
    int kind = client->request.operation.kind;
    int digits = sprintf(number, "%lld", (long long)result.value);
    if (result.status == REJECTED) strcpy(text, "-TRYAGAIN not serving\r\n");
    else if (result.status == UNKNOWN) strcpy(text, "-TIMEOUT the outcome is unknown\r\n");
    else if (kind == SET) strcpy(text, "+OK\r\n");
    else if (kind == CAS || kind == ADD || kind == REMOVE)
        sprintf(text, ":%d\r\n", result.status == MISSING ? -1 : result.status == DONE);
    else if (result.status == MISSING) strcpy(text, "$-1\r\n");
    else sprintf(text, "$%d\r\n%s\r\n", digits, number);
    extend(&client->output, text, strlen(text));
    client->waiting = false;
    if (result.status != UNKNOWN || !bug("timeouts-leak-slots")) in_flight--;
}

void answer(Request request, Result result) {
    if (request.origin != self) {
        post(request.origin, (Message){ANSWER, .id = request.id, .status = result.status, .value = result.value}, NULL);
        return;
    }
    for (Connection *client = connections + FIRST_CLIENT; client < connections + slots; client++)
        if (client->waiting && client->request.id == request.id) respond(client, result);
}

void reject(Request request) { answer(request, (Result){REJECTED, 0}); }

void forward(int peer, Request request) {
    if (request.origin != self || !connected(peer)) return reject(request);
    post(peer, (Message){FORWARD, .count = 1, .id = request.id}, &request.operation);
    for (Connection *client = connections + FIRST_CLIENT; client < connections + slots; client++)
        if (client->request.id == request.id) client->forwarded_to = peer;
}

static void greet(int peer);

static void adopt_peer(int slot, int64_t peer, int64_t addressee) {
    bool is_valid = addressee == self && peer >= 1 && peer <= SERVERS;
    if (is_valid && peer > self) connections[peer].invited_until_ms = now_ms + INVITATION_MS;
    if (is_valid && peer < self) {
        disconnect(peer);
        connections[peer].fd = connections[slot].fd;
        connections[slot].fd = 0;
        greet(peer);
    }
    disconnect(slot);
}

// Returns the kind of an operator's command, or MARK.
static int command_kind(const char *name) {
    static const char *const NAMES[] = {"add\r", "remove\r", "compact\r", "list\r", "leads\r"};
    for (int kind = ADD; DYNAMIC && kind <= LEADS; kind++)
        if (!strncmp(name, NAMES[kind - ADD], strlen(NAMES[kind - ADD]))) return kind;
    return MARK;
}

static void parse_request(int slot) {
    Connection *client = &connections[slot];
    int count = atoi(client->input.bytes + 1);
    if (client->waiting || count < 0 || count > MAX_WORDS) return disconnect(slot);
    int64_t words[MAX_WORDS] = {0};
    char *line = client->input.bytes, *name = "";
    for (int i = 0; i <= 2 * count; i++) {
        if (i == 2) name = line;
        if (i && i % 2 == 0) words[i / 2 - 1] = atoll(line);
        line = strchr(line, '\n');
        if (!line) return;
        line++;
    }
    if (DYNAMIC && !strncmp(name, "PEER\r", 5)) return adopt_peer(slot, words[1], words[2]);
    int command = command_kind(name);
    bool is_get = !strncmp(name, "GET\r", 4);
    // adapter.c sends 0 in place of each name.
    bool is_known = is_get || *name == '0' || !strncmp(name, "SET\r", 4) || !strncmp(name, "EVAL\r", 5);
    consume(&client->input, line - client->input.bytes);
    static const char UNKNOWN_COMMAND[] = "-ERR unknown command\r\n";
    if (!is_known && !command) return extend(&client->output, UNKNOWN_COMMAND, strlen(UNKNOWN_COMMAND));
    Record operation = {count == 4 ? GET : CAS, .key = words[3], .expected = words[4], .value = words[5]};
    if (is_get) operation = (Record){GET, .key = words[1]};
    if (count == 3) operation = (Record){SET, .key = words[1], .value = words[2]};
    if (command) operation = (Record){command, .key = words[1]};
    client->request = (Request){self, bug("reuses-request-ids") ? slot : unique_id(), operation};
    client->waiting = true;
    client->forwarded_to = 0;
    client->deadline_ms = now_ms + REQUEST_TIMEOUT_MS;
    if (++in_flight > MAX_IN_FLIGHT) reject(client->request);
    else on_request(client->request);
}

static void greet(int peer) {
    say("connected to server %d", peer);
    connections[peer].greeted = true;
    connections[peer].dials = 0;
    connections[peer].deadline_ms = now_ms + LINK_TIMEOUT_MS;
    post(peer, (Message){.type = KEEPALIVE}, NULL);
    on_connect(peer);
    if (bug("repeats-forwarded-write"))
        for (int slot = FIRST_CLIENT; slot < slots; slot++)
            if (connections[slot].waiting) on_request(connections[slot].request);
}

static void parse_messages(int peer) {
    Connection *link = &connections[peer];
    link->deadline_ms = now_ms + LINK_TIMEOUT_MS;
    if (!link->greeted) greet(peer);
    while (link->fd && link->input.size >= sizeof(Message)) {
        Message message = *(Message *)link->input.bytes;
        if (message.type < KEEPALIVE || (unsigned)message.count > MAX_RECORDS) die("bad message from server %d", peer);
        size_t size = sizeof message + message.count * sizeof(Record);
        if (link->input.size < size) {
            if (bug("expects-whole-message")) die("short message from server %d", peer);
            return;
        }
        const Record *records = (Record *)(link->input.bytes + sizeof message);
        Result result = {message.status, message.value};
        if (message.type == FORWARD) on_request((Request){peer, message.id, records[0]});
        else if (message.type == ANSWER) answer((Request){self, .id = message.id}, result);
        else if (message.type != KEEPALIVE) on_message(peer, message, records);
        if (link->input.size) consume(&link->input, size);
    }
}

static void receive(int slot) {
    static char bytes[1 << 18];
    ssize_t size = read(connections[slot].fd, bytes, sizeof bytes);
    if (size < 0 && errno == EAGAIN) return;
    if (size <= 0 || connections[slot].input.size > MAX_BUFFER) return disconnect(slot);
    extend(&connections[slot].input, bytes, size);
    if (slot < FIRST_CLIENT) parse_messages(slot);
    else parse_request(slot);
}

static void flush(void) {
    for (int slot = 1; slot < slots; slot++) {
        Buffer *output = &connections[slot].output;
        if (!output->size) continue;
        int flags = bug("dies-of-sigpipe") ? 0 : MSG_NOSIGNAL;
        ssize_t size = send(connections[slot].fd, output->bytes, output->size, flags);
        if (size >= 0) consume(output, size);
        else if (errno != EAGAIN || output->size > MAX_BUFFER) disconnect(slot);
    }
}

static int new_socket(void) {
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    if (fd < 0) die("cannot create a socket: %m");
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    return fd;
}

static int listen_on(int port) {
    int fd = new_socket();
    struct sockaddr_in address = {AF_INET, .sin_port = htons(port)};
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    if (bind(fd, (struct sockaddr *)&address, sizeof address) || listen(fd, MAX_CONNECTIONS)) die("cannot listen: %m");
    return fd;
}

static void dial(int peer) {
    Connection *link = &connections[peer];
    if (bug("stops-redialing") && link->dials++ >= 10) return;
    struct sockaddr_in address = {AF_INET, htons(PEER_PORT), .sin_addr = {htonl(SUBNET + peer)}};
    if (DYNAMIC) {
        address = (struct sockaddr_in){AF_INET, htons(CLIENT_PORT), .sin_addr = {link->address}};
        char text[64];
        extend(&link->output, text, sprintf(text, "*3\r\n$4\r\nPEER\r\n$2\r\n%02d\r\n$2\r\n%02d\r\n", self, peer));
    }
    link->fd = new_socket();
    link->deadline_ms = now_ms + DIAL_TIMEOUT_MS;
    due(link->deadline_ms);
    if (connect(link->fd, (struct sockaddr *)&address, sizeof address) && errno != EINPROGRESS) disconnect(peer);
}

// An attempt to reach a former address is given up.
static void dial_by_name(int peer) {
    Connection *link = &connections[peer];
    if (link->greeted || !(wanted_peers & ONLY(peer) || now_ms < link->invited_until_ms)) return;
    uint32_t address = look_up(peer);
    if (link->fd && address != link->address) disconnect(peer);
    link->address = address;
    if (link->fd || !due(link->deadline_ms)) return;
    if (address) dial(peer);
    else disconnect(peer);
}

static bool trusts_old_links(void) { return self == SERVERS && bug("keeps-half-open-link"); }

static void accept_peer(int listener) {
    struct sockaddr_in address;
    int fd = accept4(listener, (struct sockaddr *)&address, &(socklen_t){sizeof address}, SOCK_NONBLOCK);
    if (fd < 0) return;
    int peer = ntohl(address.sin_addr.s_addr) - SUBNET;
    if (peer < 1 || peer >= self || (connected(peer) && trusts_old_links())) {
        close(fd);
        return;
    }
    disconnect(peer);
    connections[peer].fd = fd;
    greet(peer);
}

static void accept_client(int listener) {
    int fd = accept4(listener, NULL, NULL, SOCK_NONBLOCK), slot = FIRST_CLIENT;
    if (fd < 0) return;
    while (slot < slots && connections[slot].fd) slot++;
    if (slot == MAX_CONNECTIONS) {
        close(fd);
        return;
    }
    connections[slot].fd = fd;
    slots = MAX(slots, slot + 1);
}

static void check_timeouts(void) {
    for (Connection *client = connections + FIRST_CLIENT; client < connections + slots; client++)
        if (client->waiting && due(client->deadline_ms)) respond(client, (Result){UNKNOWN, 0});
    if (trusts_old_links()) return;
    EACH_PEER(peer) {
        Connection *link = &connections[peer];
        if (link->fd && due(link->deadline_ms)) disconnect(peer);
        if (DYNAMIC) dial_by_name(peer);
        else if (!link->fd && peer > self && due(link->deadline_ms)) dial(peer);
        while (link->greeted && due(link->sent_ms + LINK_TIMEOUT_MS / 3))
            post(peer, (Message){.type = KEEPALIVE}, NULL);
    }
}

static void wait_and_receive(int peer_listener, int client_listener) {
    struct pollfd fds[MAX_CONNECTIONS + 1];
    fds[0] = (struct pollfd){peer_listener, POLLIN, 0};
    fds[slots] = (struct pollfd){client_listener, POLLIN, 0};
    for (int slot = 1; slot < slots; slot++) {
        Connection *connection = &connections[slot];
        fds[slot] = (struct pollfd){connection->fd ?: -1, POLLIN | (connection->output.size ? POLLOUT : 0), 0};
    }
    sigset_t unblocked;
    sigemptyset(&unblocked);
    int64_t wait_ms = wake_ms - now_ms;
    ppoll(fds, slots + 1, &(struct timespec){wait_ms / 1000, wait_ms % 1000 * 1000000}, &unblocked);
    now_ms = clock_ms(CLOCK_MONOTONIC);
    for (int slot = 1; slot < slots; slot++)
        if (connections[slot].fd && fds[slot].revents & ~POLLOUT) receive(slot);
    if (fds[0].revents) accept_peer(peer_listener);
    if (fds[slots].revents) accept_client(client_listener);
}

static void request_stop(int signal) { stopping = signal; }

static void parse_arguments(int count, char **arguments) {
    self = (DYNAMIC ? count == 5 || count == 6 : count == 4) ? atoi(arguments[1]) : 0;
    if (self < 1 || self > SERVERS || chdir(arguments[2]))
        die("usage: PROGRAM ID DIRECTORY BUG%s", DYNAMIC ? " VERSION [IDS]" : "");
    selected_bug = arguments[3];
    if (DYNAMIC) version = atoi(arguments[4]);
    else first_members = ONLY(1) | ONLY(2) | ONLY(3);
    for (char *id = count == 6 ? strtok(arguments[5], ",") : NULL; id; id = strtok(NULL, ",")) {
        if (atoi(id) < 1 || atoi(id) > SERVERS) die("no server has the id %s", id);
        first_members |= ONLY(atoi(id));
    }
}

int main(int count, char **arguments) {
    parse_arguments(count, arguments);
    // SIGTERM arrives only during the wait, so it cannot be missed.
    sigset_t blocked;
    sigemptyset(&blocked);
    sigaddset(&blocked, SIGTERM);
    sigprocmask(SIG_BLOCK, &blocked, NULL);
    signal(SIGTERM, request_stop);
    // An answer to an earlier process must match no request of this one.
    uint64_t seed;
    if (getrandom(&seed, sizeof seed, 0) != sizeof seed) die("cannot get a seed: %m");
    last_id = seed >> 2;
    srandom(seed);
    now_ms = clock_ms(CLOCK_MONOTONIC);
    on_start();
    // Peers that start at the same time are not listening yet.
    EACH_PEER(peer) connections[peer].deadline_ms = now_ms + FIRST_DIAL_MS;
    int peer_listener = DYNAMIC ? -1 : listen_on(PEER_PORT), client_listener = listen_on(CLIENT_PORT);
    while (!stopping) {
        wake_ms = now_ms + MAX_WAIT_MS;
        check_timeouts();
        on_turn();
        flush();
        wait_and_receive(peer_listener, client_listener);
    }
    say("shutting down");
    on_turn();
    on_stop();
    flush();
}
