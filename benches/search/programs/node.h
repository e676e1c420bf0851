// What the three programs share: an event loop, links to peers, RESP clients, files and a table of registers.
//
// Usage: PROGRAM ID DIRECTORY BUG, where ID is 1, 2 or 3, and BUG is `none` for the correct variant.
//
// With -DDYNAMIC=1, servers find each other by name, accept an operator's commands, and detect damaged files.
// Usage: PROGRAM ID DIRECTORY BUG VERSION [IDS], with the first members, or none for a server that will be added.
#pragma once
#define _GNU_SOURCE
#include <errno.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

#ifndef DYNAMIC
#define DYNAMIC 0
#endif

enum { SERVERS = DYNAMIC ? 30 : 3 }; // The highest id.
typedef uint32_t Servers;
#define ONLY(server) ((Servers)1 << (server))
#define EACH_PEER(peer) for (int peer = 1; peer <= SERVERS; peer++) if (peer != self)

// An operation, a log entry or a register. A MARK carries metadata and changes no register.
// The value of MEMBERS is a set of servers. The kinds after it are commands, and never reach a log.
typedef struct {
    enum { MARK, GET, SET, CAS, MEMBERS, ADD, REMOVE, COMPACT, LIST, LEADS } kind;
    int index, term;
    uint32_t checksum;
    int64_t key, value, expected;
} Record;

typedef struct {
    Record *at;
    int count, capacity;
} Records;

// REJECTED promises that the operation has no effect. UNKNOWN promises nothing.
typedef enum { DONE, MISSING, DIFFERENT, REJECTED, UNKNOWN } Status;

typedef struct {
    Status status;
    int64_t value;
} Result;

typedef struct {
    int origin;
    int64_t id;
    Record operation;
} Request;

// The header of a message, which `count` records follow. A term is also a view number or a fencing token.
typedef struct {
    int type, count, term, index, log_term, commit, server, status;
    int64_t id, value;
} Message;
enum { KEEPALIVE = 1, FORWARD, ANSWER, FIRST_PROGRAM_TYPE };

// Each program defines these.
extern const int LINK_TIMEOUT_MS, REDIAL_MS, REQUEST_TIMEOUT_MS;
void on_start(void);
void on_request(Request request);
void on_message(int from, Message message, const Record *records);
void on_connect(int peer);
void on_turn(void); // Runs before any message leaves, and before each wait.
void on_stop(void);

// node.c
extern int self, version;
extern Servers first_members;
extern Servers wanted_peers; // Those to which links are made. Other servers can ask for one.
extern int64_t now_ms; // The monotonic time at the start of this turn.
int64_t clock_ms(clockid_t clock);
bool due(int64_t deadline_ms); // If the deadline is still ahead, the next wait ends there at the latest.
bool bug(const char *name);
int64_t unique_id(void);
bool connected(int peer);
void disconnect(int peer);
// Messages arrive in order and at most once. After a lost one, `on_connect` runs before another arrives.
void post(int peer, Message message, const Record *records);
void forward(int peer, Request request); // Rejects the request if it cannot be sent, or was forwarded before.
void answer(Request request, Result result);
void reject(Request request);
#define say(format, ...) fprintf(stderr, format "\n", ##__VA_ARGS__)
#define die(...) (say("fatal: " __VA_ARGS__), exit(1))

// names.c
// Returns the last known address, or 0, and looks the name up again in the background.
uint32_t look_up(int peer);

// table.c
extern Records table;
void push(Records *records, Record record);
Record *lookup(int64_t key);
Result execute(Record operation);
void load_table(const Record *records, int count);

// disk.c
Records read_file(const char *name);
bool try_replace_file(const char *name, Record mark, Records records, bool sync);
void replace_file(const char *name, Record mark, Records records);
void rewrite_log(Record mark, Records records);
bool try_append_log(const Record *records, int count);
void append_log(const Record *records, int count);
void sync_log(void);
