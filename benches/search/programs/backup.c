// A primary and a synchronous backup on servers 1 and 2. Server 3 is a witness that decides the views.
//
// Safety needs no clock:
// 1. In a view with a backup, every result waits for the backup, even that of a read.
// 2. The witness promotes only a backup that has received a full copy in the current view.
// 3. A server ignores older views, and does nothing after a restart until the witness has told it the view.
#include "node.h"

const int LINK_TIMEOUT_MS = 10000, REDIAL_MS = 1000, REQUEST_TIMEOUT_MS = 2000;
enum { WITNESS = 3, PING_MS = 2000, DROP_BACKUP_MS = 12000, FAILOVER_MS = 20000 };
enum { COMPACT_RECORDS = 200, MAX_WAITING = 4096 };
enum { PING = FIRST_PROGRAM_TYPE, VIEW, COPY, UPDATE, STORED };
typedef enum { ABSENT, JOINING, CURRENT } Backup;

typedef struct {
    Request request;
    Result result;
    int64_t sequence;
} Waiting;

static int view, primary, appended, waiting_count;
static Backup backup;
static int64_t sequence, ping_ms, linked_ms, heard_ms[SERVERS + 1], last_date_ms;
static Waiting waiting[MAX_WAITING];

static int other(int server) { return server == 1 ? 2 : 1; }
static Message header(int type) { return (Message){type, .term = view, .server = primary, .status = backup}; }

static void decide(int new_view, int new_primary, Backup new_backup) {
    static const char *const names[] = {"absent", "joining", "current"};
    view = new_view;
    primary = new_primary;
    backup = new_backup;
    replace_file("view", (Record){.term = view, .key = primary, .value = backup}, (Records){0});
    say("view %d: server %d is primary, and the backup is %s", view, primary, names[backup]);
    EACH_PEER(peer) post(peer, header(VIEW), NULL);
}

// The value of a ping says whether the sender has a link to the other data server.
static void witness_ping(int from, Message ping) {
    heard_ms[from] = now_ms;
    if (bug("date-must-advance")) {
        int64_t date_ms = clock_ms(CLOCK_REALTIME);
        if (date_ms < last_date_ms) die("negative interval between pings");
        last_date_ms = date_ms;
    }
    if (from != primary) {
        bool eligible = backup == CURRENT || bug("promotes-stale-server");
        if (eligible && now_ms > heard_ms[primary] + FAILOVER_MS) decide(view + 1, from, ABSENT);
    } else if (ping.term == view) {
        if (ping.value) linked_ms = now_ms;
        if (backup == ABSENT && ping.value) decide(view + 1, primary, JOINING);
        else if (backup == JOINING && ping.status == CURRENT) decide(view, primary, CURRENT);
        else if (backup != ABSENT && now_ms > linked_ms + DROP_BACKUP_MS) decide(view + 1, primary, ABSENT);
    }
    post(from, header(VIEW), NULL);
}

static void checkpoint(void) {
    rewrite_log((Record){0}, table);
    appended = 0;
}

static Result apply(Record operation) {
    Result result = execute(operation);
    if (operation.kind != GET && result.status == DONE) {
        append_log(&operation, 1);
        sync_log();
        if (++appended == COMPACT_RECORDS) checkpoint();
    }
    return result;
}

static void release(int64_t stored) {
    int count = 0;
    for (; count < waiting_count && waiting[count].sequence <= stored; count++)
        answer(waiting[count].request, waiting[count].result);
    waiting_count -= count;
    memmove(waiting, waiting + count, waiting_count * sizeof *waiting);
}

static void replicate(int type, const Record *records, int count) {
    Message message = header(type);
    message.id = ++sequence;
    message.count = count;
    if (bug("latest-date-wins")) message.value = clock_ms(CLOCK_REALTIME);
    post(other(self), message, records);
}

static void adopt_view(Message message) {
    view = message.term;
    primary = message.server;
    backup = message.status;
    ping_ms = now_ms;
    say("%s in view %d", primary == self ? "primary" : "standby", view);
    if (primary != self) waiting_count = 0;
    else if (backup == ABSENT) release(sequence);
    else replicate(COPY, table.at, table.count);
}

// A register does not use its field `expected`, which holds the date of its last update here.
static void apply_if_later(Record operation, int64_t date_ms) {
    Record *found = lookup(operation.key);
    if (found && date_ms < found->expected) return;
    if (apply(operation).status == DONE && operation.kind != GET) lookup(operation.key)->expected = date_ms;
}

static void store(int from, Message message, const Record *records) {
    if (message.type == COPY) {
        say("installing a copy of %d keys", message.count);
        load_table(records, message.count);
        checkpoint();
    } else if (bug("latest-date-wins")) {
        apply_if_later(records[0], message.value);
    } else {
        apply(records[0]);
    }
    Message reply = header(STORED);
    reply.id = message.id;
    post(from, reply, NULL);
}

void on_message(int from, Message message, const Record *records) {
    if (self == WITNESS) return witness_ping(from, message);
    // The next connection begins with another copy.
    if (!view && from != WITNESS) return disconnect(from);
    if (message.term < view) return;
    if (message.term > view) adopt_view(message);
    if (message.type == COPY || message.type == UPDATE) store(from, message, records);
    if (message.type == STORED) {
        if (backup == JOINING) ping_ms = now_ms;
        backup = CURRENT;
        release(message.id);
    }
}

void on_request(Request request) {
    if (primary != self || waiting_count == MAX_WAITING) return reject(request);
    Result result = apply(request.operation);
    bool alone = backup == ABSENT || (bug("continues-without-backup") && !connected(other(self)));
    bool local = bug("reads-locally") && request.operation.kind == GET;
    if (alone || local) return answer(request, result);
    replicate(UPDATE, &request.operation, 1);
    waiting[waiting_count++] = (Waiting){request, result, sequence};
}

void on_connect(int peer) {
    ping_ms = now_ms;
    if (primary == self && peer != WITNESS && backup != ABSENT) replicate(COPY, table.at, table.count);
}

void on_turn(void) {
    while (self != WITNESS && due(ping_ms)) {
        Message ping = header(PING);
        ping.value = connected(other(self));
        post(WITNESS, ping, NULL);
        ping_ms = now_ms + PING_MS;
    }
}

void on_start(void) {
    Records saved = read_file(self == WITNESS ? "view" : "log");
    if (self == WITNESS) {
        heard_ms[1] = heard_ms[2] = linked_ms = now_ms;
        if (saved.at[0].term) decide(saved.at[0].term, saved.at[0].key, saved.at[0].value);
        else decide(1, 1, ABSENT);
    } else {
        load_table(saved.at, saved.count);
        checkpoint();
        say("recovered %d keys", table.count);
    }
}

void on_stop(void) {
    if (bug("acknowledges-at-shutdown")) release(sequence);
}
