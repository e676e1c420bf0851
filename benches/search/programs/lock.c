// A lock with leases and fencing tokens. Server 3 grants it and stores the registers; servers 1 and 2 compete for it.
//
// The holder executes one request at a time with a write-through cache, and the others forward to it.
// 1. A lease ends at its holder first, because the holder counts from the time at which it asked.
// 2. The store accepts only the newest token. A holder that may have lost a message starts a new session, which gets a
//    new token.
// 3. After a restart, the service grants nothing for the length of a lease.
// Deliberately missing: service while server 3 is unreachable, and tolerance of clocks that run at different rates.
#include "node.h"

const int LINK_TIMEOUT_MS = 5000, REDIAL_MS = 300, REQUEST_TIMEOUT_MS = 1000;
enum { SERVICE = 3, LEASE_MS = 2000, MARGIN_MS = 100, RENEW_MS = 600, COMPACT_RECORDS = 200, MAX_QUEUE = 128 };
enum { ACQUIRE = FIRST_PROGRAM_TYPE, LEASE, RELEASE, ACCESS, ACCESSED };

static int token, holder, route, appended, queued;
static int64_t session, expiry_ms, renew_ms;
static int64_t access_id; // Not 0 while the first request of the queue waits for the store.
static bool log_failed;
static Request queue[MAX_QUEUE];

// Not `now_ms`: the process may have been blocked since the turn began.
static int64_t lease_clock_ms(void) {
    return clock_ms(bug(self == SERVICE ? "service-uses-date" : "holder-uses-date") ? CLOCK_REALTIME : CLOCK_MONOTONIC);
}

static void checkpoint(void) {
    rewrite_log((Record){.term = token}, table);
    appended = 0;
}

static bool persist(Record record) {
    if (log_failed || !try_append_log(&record, 1)) {
        if (!bug("write-error-sticks")) die("cannot append to the log: %m");
        log_failed = true;
        return false;
    }
    sync_log();
    appended++;
    return true;
}

static void grant(int from, Message message) {
    int64_t time_ms = lease_clock_ms();
    bool is_new = holder == from ? session != message.id : time_ms >= expiry_ms;
    if (is_new) {
        if (!persist((Record){.term = token + 1})) return;
        holder = from;
        session = message.id;
        if (!route || !bug("keeps-first-route")) route = holder;
        say("granted token %d to server %d", ++token, holder);
    }
    if (holder == from) expiry_ms = time_ms + LEASE_MS;
    post(from, (Message){LEASE, .term = token, .server = holder, .id = message.id, .value = message.value}, NULL);
}

static void release(int from, Message message) {
    if ((holder != from || session != message.id) && !bug("anyone-releases")) return;
    say("server %d released the lock", from);
    expiry_ms = holder = 0;
}

static void access_store(int from, Message message, Record operation) {
    Result result = {REJECTED, 0};
    if (message.term != token && !bug("no-fencing")) say("refused the old token %d", message.term);
    else if (operation.kind == GET || persist(operation)) result = execute(operation);
    post(from, (Message){ACCESSED, .id = message.id, .status = result.status, .value = result.value}, NULL);
}

static void finish(Result result) {
    answer(queue[0], result);
    memmove(queue, queue + 1, --queued * sizeof *queue);
    access_id = 0;
}

static void forget_lease(void) {
    if (access_id) finish((Result){UNKNOWN, 0});
    if (!bug("keeps-cache")) table.count = 0;
    expiry_ms = token = 0;
}

static void start_session(void) {
    forget_lease();
    session = unique_id();
    renew_ms = now_ms;
}

static void note_lease(Message message) {
    if (message.id != session) return;
    route = message.server;
    if (message.term != token || route != self) forget_lease();
    if (route != self) return;
    if (!token) say("holding the lock with token %d", message.term);
    token = message.term;
    expiry_ms = (bug("lease-counts-from-reply") ? lease_clock_ms() : message.value) + LEASE_MS - MARGIN_MS;
}

static bool needs_fetch(Record operation) { return operation.kind != SET && !lookup(operation.key); }

static void note_access(Message message) {
    if (message.id != access_id) return;
    access_id = 0;
    Record operation = queue[0].operation;
    if (message.status != DONE) finish((Result){message.status, 0});
    else if (needs_fetch(operation)) execute((Record){SET, .key = operation.key, .value = message.value});
    else finish(execute(operation));
    if (message.status == REJECTED) start_session();
}

static void serve_first(void) {
    Record operation = queue[0].operation;
    if (lease_clock_ms() >= expiry_ms) return finish((Result){REJECTED, 0});
    if (needs_fetch(operation)) operation.kind = GET;
    else if (operation.kind == CAS && lookup(operation.key)->value == operation.expected) operation.kind = SET;
    else if (operation.kind != SET) return finish(execute(operation));
    if (!connected(SERVICE)) return finish((Result){REJECTED, 0});
    access_id = unique_id();
    post(SERVICE, (Message){ACCESS, .count = 1, .term = token, .id = access_id}, &operation);
}

void on_message(int from, Message message, const Record *records) {
    if (message.type == ACQUIRE) grant(from, message);
    else if (message.type == RELEASE) release(from, message);
    else if (message.type == ACCESS) access_store(from, message, records[0]);
    else if (message.type == LEASE) note_lease(message);
    else if (message.type == ACCESSED) note_access(message);
}

// Whether the request reads the key whose write is waiting for the store.
static bool reads_pending_write(Record operation) {
    Record pending = queue[0].operation;
    return access_id && pending.kind == SET && operation.kind == GET && operation.key == pending.key;
}

void on_request(Request request) {
    if (route != self) forward(route, request);
    else if (bug("reads-unstored-write") && reads_pending_write(request.operation) && lease_clock_ms() < expiry_ms)
        answer(request, (Result){DONE, queue[0].operation.value});
    else if (queued == MAX_QUEUE) reject(request);
    else queue[queued++] = request;
}

void on_connect(int peer) {
    if (peer == SERVICE) start_session();
}

void on_turn(void) {
    if (appended >= COMPACT_RECORDS) checkpoint();
    if (access_id && !connected(SERVICE)) start_session();
    while (queued && !access_id) serve_first();
    while (self != SERVICE && due(renew_ms)) {
        post(SERVICE, (Message){ACQUIRE, .id = session, .value = lease_clock_ms()}, NULL);
        renew_ms = now_ms + RENEW_MS;
    }
}

void on_start(void) {
    if (self != SERVICE) return;
    Records log = read_file("log");
    load_table(log.at, log.count);
    for (int i = 0; i < log.count; i++) token = MAX(token, log.at[i].term);
    checkpoint();
    say("recovered %d keys and token %d", table.count, token);
    if (token && !bug("no-grace-period")) expiry_ms = lease_clock_ms() + LEASE_MS;
}

void on_stop(void) { post(SERVICE, (Message){RELEASE, .id = session}, NULL); }
