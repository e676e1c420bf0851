// Raft for three servers, with snapshots, PreVote, CheckQuorum, ReadIndex and forwarding (Ongaro 2014).
//
// A server and any one peer are a majority. Messages leave after `on_turn`, which syncs the log.
#include "node.h"

const int LINK_TIMEOUT_MS = 2000, REDIAL_MS = 100, REQUEST_TIMEOUT_MS = 1000;
enum { HEARTBEAT_MS = 100, ELECTION_MS = 200, QUORUM_MS = 600, MAX_BACKOFF = 3 };
enum { SNAPSHOT_ENTRIES = 150, MAX_WAITING = 1024 };
enum { PREVOTE = FIRST_PROGRAM_TYPE, PREVOTED, VOTE, VOTED, APPEND, SNAPSHOT, APPENDED };

typedef struct {
    int next, match;
    int64_t rewound_round; // Rejections up to this round have been handled.
    bool probing, installing;
} Progress;

// A write waits for its index, and a read for a round of messages that began after it arrived.
typedef struct {
    Request request;
    int index;
    int64_t round;
} Waiting;

static enum { FOLLOWER, PRECANDIDATE, CANDIDATE, LEADER } role;
static int term, voted_for, leader, commit, backoff, waiting_count;
static Record base; // The index and term of the snapshot.
static Records entries;
static bool unsynced;
static int64_t election_ms, heartbeat_ms, contact_ms, sent_round, confirmed_round;
static Progress progress[SERVERS + 1];
static Waiting waiting[MAX_WAITING];

static int last_index(void) { return base.index + entries.count; }
static Record *entry(int index) { return index == base.index ? &base : &entries.at[index - base.index - 1]; }
static void delay_election(void) { election_ms = now_ms + ((ELECTION_MS + random() % (ELECTION_MS / 2)) << backoff); }

static void save_vote(void) {
    if (!bug("forgets-term")) replace_file("vote", (Record){.term = term, .value = voted_for}, (Records){0});
}

// An entry replaces all entries from its index on, in memory and when the log is replayed.
static void place(Record record) {
    int old_count = entries.count;
    entries.count = record.index - base.index - 1;
    push(&entries, record);
    if (bug("keeps-conflicting-tail")) entries.count = MAX(entries.count, old_count);
}

static void store(const Record *records, int count) {
    for (int i = 0; i < count; i++) place(records[i]);
    append_log(records, count);
    unsynced |= count > 0;
}

static void propose(Record operation) {
    operation.index = last_index() + 1;
    operation.term = term;
    store(&operation, 1);
    heartbeat_ms = now_ms;
}

// Later entries stay only if the log agrees with the snapshot (section 5.1).
static void compact(Record mark) {
    bool agrees = mark.index <= last_index() && entry(mark.index)->term == mark.term;
    entries.count = agrees ? last_index() - mark.index : 0;
    if (entries.count) memmove(entries.at, entry(mark.index + 1), entries.count * sizeof(Record));
    base = mark;
    commit = mark.index;
    rewrite_log(base, entries);
}

static void take_snapshot(void) {
    Record mark = {.index = commit, .term = entry(commit)->term};
    say("taking a snapshot at index %d", commit);
    if (!try_replace_file("snapshot", mark, table, true) && !bug("ignores-snapshot-error"))
        die("cannot save the snapshot: %m");
    compact(mark);
}

static void finish(int slot, Result result) {
    answer(waiting[slot].request, result);
    waiting[slot] = waiting[--waiting_count];
}

static void commit_to(int index) {
    while (commit < index) {
        Result result = execute(*entry(++commit));
        for (int i = waiting_count; i--;)
            if (waiting[i].index == commit) finish(i, result);
    }
}

static void step_down(void) {
    if (role == LEADER) {
        say("stepping down in term %d", term);
        delay_election();
    }
    while (waiting_count) finish(0, (Result){bug("rejects-pending-writes") ? REJECTED : UNKNOWN, 0});
    role = FOLLOWER;
    leader = 0;
}

static void ask_for_votes(int type) {
    delay_election();
    Message message = {type, .term = term, .index = last_index(), .log_term = entry(last_index())->term};
    EACH_PEER(peer) post(peer, message, NULL);
}

static void become_candidate(void) {
    role = CANDIDATE;
    say("starting an election in term %d", ++term);
    voted_for = self;
    save_vote();
    // Slow links and disks can make an election take longer than the timeout.
    backoff = MIN(backoff + 1, MAX_BACKOFF);
    ask_for_votes(VOTE);
}

static void become_leader(void) {
    say("leading term %d", term);
    role = LEADER;
    leader = self;
    contact_ms = heartbeat_ms = now_ms;
    EACH_PEER(peer) progress[peer] = (Progress){.next = last_index() + 1};
    if (!bug("reads-before-first-commit")) propose((Record){0});
}

static void consider_vote(int from, Message message) {
    int log_term = bug("votes-by-log-length") ? message.log_term : entry(last_index())->term;
    if (message.log_term < log_term || (message.log_term == log_term && message.index < last_index())) return;
    if (message.type == PREVOTE) {
        bool has_leader = role == LEADER || (leader && now_ms < contact_ms + ELECTION_MS);
        if (!has_leader) post(from, (Message){PREVOTED, .term = term}, NULL);
    } else if (!voted_for || voted_for == from) {
        voted_for = from;
        save_vote();
        delay_election();
        post(from, (Message){VOTED, .term = term}, NULL);
    }
}

static void replicate(int peer) {
    Progress *follower = &progress[peer];
    if (!connected(peer) || (follower->installing && bug("never-repeats-snapshot"))) return;
    Message message = {APPEND, .term = term, .commit = commit, .id = sent_round};
    if (follower->next <= base.index) {
        say("sending a snapshot to server %d", peer);
        message.type = SNAPSHOT;
        message.index = commit;
        message.log_term = entry(commit)->term;
        message.count = table.count;
        post(peer, message, table.at);
        follower->next = commit + 1;
        follower->installing = true;
        return;
    }
    message.index = follower->next - 1;
    message.log_term = entry(message.index)->term;
    message.count = follower->probing ? 0 : last_index() - message.index;
    post(peer, message, entry(follower->next));
    follower->next += message.count;
}

static int install_snapshot(Message message, const Record *records) {
    if (message.index <= commit) return commit;
    say("installing a snapshot at index %d", message.index);
    Record mark = {.index = message.index, .term = message.log_term};
    load_table(records, message.count);
    if (!try_replace_file("snapshot", mark, table, !bug("received-snapshot-unsynced")))
        die("cannot save the snapshot: %m");
    compact(mark);
    return commit;
}

static bool has_entry(int index, int entry_term) {
    return index <= base.index || (index <= last_index() && entry(index)->term == entry_term);
}

// Returns the index up to which the log matches the leader's, or -1.
static int append_entries(Message message, const Record *records) {
    if (!has_entry(message.index, message.log_term)) return -1;
    int known = 0, match = message.index + message.count;
    while (known < message.count && has_entry(records[known].index, records[known].term)) known++;
    if (known < message.count && records[known].index <= commit) die("a committed entry conflicts with the leader's");
    store(records + known, message.count - known);
    commit_to(MIN(message.commit, bug("commits-unmatched-entries") ? last_index() : match));
    return match;
}

static void follow(int from, Message message, const Record *records) {
    if (leader != from) say("following server %d in term %d", from, term);
    step_down();
    leader = from;
    contact_ms = now_ms;
    backoff = 0;
    delay_election();
    int match = message.type == SNAPSHOT ? install_snapshot(message, records) : append_entries(message, records);
    Message reply = {APPENDED, .term = term, .index = match, .commit = commit, .id = message.id};
    post(from, reply, NULL);
}

static void note_progress(int from, Message message) {
    Progress *follower = &progress[from];
    contact_ms = now_ms;
    confirmed_round = MAX(confirmed_round, message.id);
    if (message.index >= 0) {
        if (follower->probing) heartbeat_ms = now_ms;
        follower->match = MAX(follower->match, MIN(message.index, last_index()));
        follower->probing = follower->installing = false;
        if (follower->match > commit && entry(follower->match)->term == term) commit_to(follower->match);
    } else if (message.id > follower->rewound_round) {
        follower->next = MIN(message.commit, last_index()) + 1;
        follower->rewound_round = sent_round;
        if (!follower->probing) heartbeat_ms = now_ms;
        follower->probing = true;
    }
}

void on_message(int from, Message message, const Record *records) {
    if (message.term > term) {
        step_down();
        term = message.term;
        voted_for = 0;
        save_vote();
    }
    // A rejection of round 0 tells the sender the term, and has no other effect.
    if (message.term < term) post(from, (Message){APPENDED, .term = term, .index = -1}, NULL);
    else if (message.type == PREVOTE || message.type == VOTE) consider_vote(from, message);
    else if (message.type == PREVOTED && role == PRECANDIDATE) become_candidate();
    else if (message.type == VOTED && role == CANDIDATE) become_leader();
    else if (message.type == APPEND || message.type == SNAPSHOT) follow(from, message, records);
    else if (message.type == APPENDED && role == LEADER) note_progress(from, message);
}

// Sends the entry to the followers while it is written to the local log.
static void propose_in_parallel(Request request) {
    Record record = request.operation;
    record.index = last_index() + 1;
    record.term = term;
    place(record);
    EACH_PEER(peer) replicate(peer);
    if (try_append_log(&record, 1)) {
        unsynced = true;
        heartbeat_ms = now_ms;
        waiting[waiting_count++] = (Waiting){request, .index = record.index};
        return;
    }
    say("cannot append to the log: %m");
    entries.count--;
    EACH_PEER(peer) progress[peer].next = MIN(progress[peer].next, record.index);
    answer(request, (Result){UNKNOWN, 0});
}

void on_request(Request request) {
    if (role != LEADER) return forward(leader, request);
    if (waiting_count == MAX_WAITING) return reject(request);
    if (request.operation.kind == GET) {
        waiting[waiting_count++] = (Waiting){request, .round = bug("reads-without-quorum") ? 0 : sent_round + 1};
        heartbeat_ms = now_ms;
    } else if (bug("reuses-failed-index")) {
        propose_in_parallel(request);
    } else {
        propose(request.operation);
        waiting[waiting_count++] = (Waiting){request, .index = last_index()};
    }
}

static void serve_reads(void) {
    // Only an entry of its own term tells a leader what is committed (section 6.4).
    if (entry(commit)->term != term && !bug("reads-before-first-commit")) return;
    for (int i = waiting_count; i--;)
        if (!waiting[i].index && waiting[i].round <= confirmed_round) finish(i, execute(waiting[i].request.operation));
}

void on_turn(void) {
    if (unsynced && (role == LEADER || !bug("follower-skips-sync"))) sync_log();
    unsynced = false;
    if (role == LEADER && due(contact_ms + QUORUM_MS * MAX(backoff, 1))) step_down();
    while (role != LEADER && due(election_ms)) {
        role = PRECANDIDATE;
        leader = 0;
        ask_for_votes(PREVOTE);
    }
    while (role == LEADER && due(heartbeat_ms)) {
        sent_round++;
        heartbeat_ms = now_ms + HEARTBEAT_MS;
        EACH_PEER(peer) replicate(peer);
    }
    serve_reads();
    if (commit - base.index >= SNAPSHOT_ENTRIES) take_snapshot();
}

void on_start(void) {
    Records vote = read_file("vote"), snapshot = read_file("snapshot"), log = read_file("log");
    term = vote.at[0].term;
    voted_for = vote.at[0].value;
    base = log.at[0];
    if (base.index > snapshot.at[0].index) die("the log begins at index %d, after the snapshot", base.index);
    for (int i = 1; i < log.count; i++) place(log.at[i]);
    if (last_index() < snapshot.at[0].index && bug("log-must-reach-snapshot")) die("the log ends before the snapshot");
    load_table(snapshot.at, snapshot.count);
    compact(snapshot.at[0]);
    say("recovered term %d and index %d", term, last_index());
    // Staggered, so that a script knows the first leader.
    election_ms = now_ms + self * ELECTION_MS;
}

void on_connect(int peer) {
    if (role == LEADER) replicate(peer);
}

void on_stop(void) {
    step_down();
    if (bug("purges-log-at-shutdown")) {
        take_snapshot();
        rewrite_log(base, (Records){0});
    }
}
