// Raft with snapshots, PreVote, CheckQuorum, ReadIndex, forwarding and single-server changes (Ongaro 2014).
//
// Messages leave after `on_turn`, which syncs the log. The last entry of the kind MEMBERS is in force, committed or
// not. Each term begins with such an entry, so a leader commits in its own term before it changes the members. A
// snapshot's mark has them as its value.
//
// Version 2 has a second format for snapshots, which it sends only to servers that have reported that version.
#include "node.h"

const int LINK_TIMEOUT_MS = 2000, REDIAL_MS = 100, REQUEST_TIMEOUT_MS = 1000;
enum { HEARTBEAT_MS = 100, ELECTION_MS = 200, QUORUM_MS = 600, MAX_BACKOFF = 3 };
enum { SNAPSHOT_ENTRIES = 150, MAX_WAITING = 1024 };
enum { PLAIN_KEYS, KEY_DIFFERENCES }; // The formats of a snapshot.
enum { PREVOTE = FIRST_PROGRAM_TYPE, PREVOTED, VOTE, VOTED, APPEND, SNAPSHOT, APPENDED };

typedef struct {
    int next, version;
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
static int64_t election_ms, heartbeat_ms, contact_ms, sent_round;
static Progress progress[SERVERS + 1];
static int64_t matches[SERVERS + 1], confirmed_rounds[SERVERS + 1], contacts_ms[SERVERS + 1];
static Servers members, votes;
static Servers recent_members; // Those of the commit index, and of all later entries.
static int members_index, replayed_index;
static int learner, learner_goal; // The server that catches up before it is added, and the index that it must reach.
static Waiting waiting[MAX_WAITING];

static int last_index(void) { return base.index + entries.count; }
static Record *entry(int index) { return index == base.index ? &base : &entries.at[index - base.index - 1]; }
static void delay_election(void) { election_ms = now_ms + ((ELECTION_MS + random() % (ELECTION_MS / 2)) << backoff); }

static bool is_majority(Servers servers) {
    return 2 * __builtin_popcount(servers & members) > __builtin_popcount(members);
}

// Returns the highest value that a majority has reached.
static int64_t majority_value(int64_t *values, int64_t own) {
    values[self] = own;
    Servers counted = members | (bug("removed-leader-counts-itself") ? ONLY(self) : 0);
    int64_t sorted[SERVERS];
    int count = 0;
    for (int server = 1; server <= SERVERS; server++) {
        if (!(counted & ONLY(server))) continue;
        int place = count++;
        for (; place && sorted[place - 1] < values[server]; place--) sorted[place] = sorted[place - 1];
        sorted[place] = values[server];
    }
    return count ? sorted[__builtin_popcount(members) / 2] : 0;
}

static bool sets_members(int index) {
    return entry(index)->kind == MEMBERS && (index > replayed_index || !bug("replay-skips-members"));
}

// Returns the index of the entry or snapshot whose members are in force at `index`.
static int members_source(int index) {
    while (index > base.index && !sets_members(index)) index--;
    return index;
}

static Record mark_at(int index) {
    return (Record){.index = index, .term = entry(index)->term, .value = entry(members_source(index))->value};
}

static void update_members(void) {
    int index = members_source(last_index());
    if (index > members_index || !index || !bug("keeps-truncated-members")) {
        members_index = index;
        members = entry(index)->value;
    }
    recent_members = members | mark_at(commit).value;
    for (int i = commit + 1; i < index; i++)
        if (sets_members(i)) recent_members |= entry(i)->value;
    wanted_peers = recent_members | ONLY(learner);
}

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
    bool affects_members = count && records[0].index <= members_index;
    for (int i = 0; i < count; i++) {
        place(records[i]);
        affects_members |= records[i].kind == MEMBERS;
    }
    if (affects_members) update_members();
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
    update_members();
    rewrite_log(base, entries);
}

// The result is valid until the next call.
static Records encode_table(int format) {
    if (format == PLAIN_KEYS) return table;
    static Records encoded;
    encoded.count = 0;
    for (int i = 0; i < table.count; i++) {
        push(&encoded, table.at[i]);
        if (i) encoded.at[i].key -= table.at[i - 1].key;
    }
    return encoded;
}

static void decode_table(int format, const Record *records, int count) {
    if (version == 1 || format == PLAIN_KEYS) return load_table(records, count);
    table.count = 0;
    int64_t key = 0;
    for (int i = 0; i < count; i++) {
        key += records[i].key;
        execute((Record){SET, .key = key, .value = records[i].value});
    }
}

static int format_of(int server_version) { return server_version >= 2 ? KEY_DIFFERENCES : PLAIN_KEYS; }

// In the file, the mark's key is the format.
static bool try_save_snapshot(Record mark, bool sync) {
    mark.key = format_of(version);
    return try_replace_file("snapshot", mark, encode_table(mark.key), sync);
}

static void take_snapshot(void) {
    Record mark = mark_at(commit);
    say("taking a snapshot at index %d", commit);
    if (!try_save_snapshot(mark, true) && !bug("ignores-snapshot-error")) die("cannot save the snapshot: %m");
    compact(mark);
}

static void finish(int slot, Result result) {
    answer(waiting[slot].request, result);
    waiting[slot] = waiting[--waiting_count];
}

// An entry of the kind MEMBERS has the previous members as `expected`.
static Result apply(Record record) {
    if (record.kind != MEMBERS) return execute(record);
    bool removes_self = record.expected & ~record.value & ONLY(self);
    if (removes_self && role != LEADER && bug("obeys-former-removal")) {
        say("shutting down, because this server has been removed");
        exit(0);
    }
    update_members();
    return (Result){record.value == record.expected ? DIFFERENT : DONE, 0};
}

static void commit_to(int index) {
    while (commit < index) {
        Result result = apply(*entry(++commit));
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
    leader = learner = 0;
}

static void ask_for_votes(int type) {
    delay_election();
    votes = ONLY(self);
    Message message = {type, .term = term, .index = last_index(), .log_term = entry(last_index())->term};
    EACH_PEER(peer) if (members & ONLY(peer)) post(peer, message, NULL);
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

static void reset_progress(int peer) {
    progress[peer] = (Progress){.next = last_index() + 1};
    matches[peer] = 0;
    contacts_ms[peer] = now_ms;
}

static void become_leader(void) {
    say("leading term %d", term);
    role = LEADER;
    leader = self;
    heartbeat_ms = now_ms;
    EACH_PEER(peer) reset_progress(peer);
    if (!bug("reads-before-first-commit")) propose((Record){MEMBERS, .value = members});
}

static void count_vote(int from) {
    votes |= ONLY(from);
    if (role == PRECANDIDATE && is_majority(votes)) become_candidate();
    if (role == CANDIDATE && is_majority(votes)) become_leader();
}

static void consider_vote(int from, Message message) {
    // Until it has caught up, a new server could be mistaken for an earlier one with its id.
    if (!members && !last_index()) return;
    if (!(members & ONLY(from)) && bug("votes-only-for-members")) return;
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
    if (!(wanted_peers & ONLY(peer))) return;
    if (!connected(peer) || (follower->installing && bug("never-repeats-snapshot"))) return;
    Message message = {APPEND, .term = term, .commit = commit, .id = sent_round};
    if (follower->next <= base.index) {
        say("sending a snapshot to server %d", peer);
        message.type = SNAPSHOT;
        message.index = commit;
        message.log_term = entry(commit)->term;
        message.count = table.count;
        message.value = mark_at(commit).value;
        message.status = format_of(bug("sends-new-format") ? version : MIN(version, follower->version));
        post(peer, message, encode_table(message.status).at);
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
    Record mark = {.index = message.index, .term = message.log_term, .value = message.value};
    if (bug("snapshot-omits-members")) mark.value = members;
    decode_table(message.status, records, message.count);
    if (!try_save_snapshot(mark, !bug("received-snapshot-unsynced"))) die("cannot save the snapshot: %m");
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
    Message reply = {APPENDED, .term = term, .index = match, .commit = commit, .server = version, .id = message.id};
    post(from, reply, NULL);
}

// The leader's own entries count once they are synced.
static void advance_commit(void) {
    int index = majority_value(matches, unsynced && members == ONLY(self) ? 0 : last_index());
    if (index > commit && entry(index)->term == term) commit_to(index);
}

static void note_progress(int from, Message message) {
    Progress *follower = &progress[from];
    contacts_ms[from] = now_ms;
    confirmed_rounds[from] = MAX(confirmed_rounds[from], message.id);
    follower->version = message.server;
    if (message.index >= 0) {
        if (follower->probing) heartbeat_ms = now_ms;
        matches[from] = MAX(matches[from], MIN(message.index, last_index()));
        follower->probing = follower->installing = false;
        advance_commit();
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
    else if (message.type == PREVOTED && role == PRECANDIDATE) count_vote(from);
    else if (message.type == VOTED && role == CANDIDATE) count_vote(from);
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

// A server is added only when it has caught up (section 4.2.1).
static bool has_caught_up(int server) {
    if (learner != server) {
        learner = server;
        learner_goal = last_index();
        reset_progress(server);
        update_members();
    }
    return matches[server] >= learner_goal;
}

// A repeated command is committed too, because only that proves that this leader's members are current.
static void change_members(Request request) {
    int64_t server = request.operation.key;
    if (server < 1 || server > SERVERS || members_index > commit) return reject(request);
    Servers changed = request.operation.kind == ADD ? members | ONLY(server) : members & ~ONLY(server);
    if (!changed || (changed & ~members && !has_caught_up(server))) return reject(request);
    say("proposing the members %#x", changed);
    learner = 0;
    propose((Record){MEMBERS, .value = changed, .expected = members});
    waiting[waiting_count++] = (Waiting){request, .index = last_index()};
}

static void serve_locally(Request request) {
    if (request.operation.kind == COMPACT) take_snapshot();
    answer(request, (Result){DONE, request.operation.kind == LEADS ? role == LEADER : members});
}

void on_request(Request request) {
    if (request.operation.kind >= COMPACT) return serve_locally(request);
    if (role != LEADER) return forward(leader, request);
    if (waiting_count == MAX_WAITING) return reject(request);
    if (request.operation.kind == GET) {
        waiting[waiting_count++] = (Waiting){request, .round = bug("reads-without-quorum") ? 0 : sent_round + 1};
        heartbeat_ms = now_ms;
    } else if (request.operation.kind >= ADD) {
        change_members(request);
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
    int64_t confirmed_round = majority_value(confirmed_rounds, sent_round);
    for (int i = waiting_count; i--;)
        if (!waiting[i].index && waiting[i].round <= confirmed_round) finish(i, execute(waiting[i].request.operation));
}

static void check_leadership(void) {
    bool is_removed = !(members & ONLY(self)) && members_index <= commit;
    if (is_removed || due(majority_value(contacts_ms, now_ms) + QUORUM_MS * MAX(backoff, 1))) step_down();
}

// A server may be needed until its removal is committed (section 4.2.2).
static void campaign(void) {
    leader = 0;
    role = recent_members & ONLY(self) ? PRECANDIDATE : FOLLOWER;
    if (role == FOLLOWER) return delay_election();
    ask_for_votes(PREVOTE);
    count_vote(self);
}

void on_turn(void) {
    if (unsynced && (role == LEADER || !bug("follower-skips-sync"))) sync_log();
    unsynced = false;
    if (role == LEADER) advance_commit();
    if (role == LEADER) check_leadership();
    while (role != LEADER && due(election_ms)) campaign();
    // A sole member has just elected itself, and sends its first entry in the next turn.
    if (unsynced) due(now_ms + 1);
    while (role == LEADER && !unsynced && due(heartbeat_ms)) {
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
    replayed_index = last_index();
    Record mark = snapshot.at[0];
    if (mark.key > format_of(version)) die("the snapshot is from a later version");
    if (!mark.index || bug("snapshot-omits-members")) mark.value = first_members;
    decode_table(bug("misreads-old-snapshot") ? format_of(version) : mark.key, snapshot.at + 1, snapshot.count - 1);
    compact(mark);
    say("recovered term %d and index %d", term, last_index());
    // Staggered, so that a script knows the first leader.
    election_ms = now_ms + (1 + __builtin_popcount(members & (ONLY(self) - 1))) * ELECTION_MS;
}

void on_connect(int peer) {
    progress[peer].version = 0;
    if (role == LEADER) replicate(peer);
}

void on_stop(void) {
    step_down();
    if (bug("purges-log-at-shutdown")) {
        take_snapshot();
        rewrite_log(base, (Records){0});
    }
}
