// An adapter for the stores in programs/, which know only integer keys and cannot list them.
//
// A key that is a string becomes its hash. Values must be integers, also if they are written as strings. After an I/O
// error the adapter exits, which leaves the outcome unknown.
#include <arpa/inet.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { PORT = 6379, MAX_LINE = 1024 };
enum { UNAVAILABLE = 11, UNKNOWN = 13, NO_VALUE = 20, MISMATCH = 22 };

// Returns the text after `"NAME":`.
static const char *field(const char *line, const char *name) {
    char pattern[32];
    snprintf(pattern, sizeof pattern, "\"%s\":", name);
    const char *found = strstr(line, pattern);
    if (!found) exit(1);
    return found + strlen(pattern);
}

static long long number(const char *text) { return atoll(text + (*text == '"')); }

// FNV-1a, above the keys of workloads.
static long long key_of(const char *text) {
    if (*text != '"') return number(text);
    uint32_t hash = 2166136261u;
    while (*++text != '"') hash = (hash ^ (unsigned char)*text) * 16777619u;
    return (1LL << 32) + hash;
}

static FILE *connect_to(const char *address) {
    int server = socket(AF_INET, SOCK_STREAM, 0);
    struct sockaddr_in peer = {AF_INET, htons(PORT), .sin_addr = {inet_addr(address)}};
    if (connect(server, (struct sockaddr *)&peer, sizeof peer) == 0) return fdopen(server, "r");
    close(server);
    return NULL;
}

// The stores tell commands apart by the number of their words, and ignore the lengths.
static void send_words(FILE *server, int count, const long long *words) {
    char text[MAX_LINE];
    int length = sprintf(text, "*%d\r\n", count);
    for (int i = 0; i < count; i++) length += sprintf(text + length, "$0\r\n%lld\r\n", words[i]);
    if (dprintf(fileno(server), "%s", text) < 0) exit(1);
}

static void send_request(FILE *server, const char *line) {
    const char *type = field(line, "type");
    long long key = key_of(field(line, "key"));
    if (type[1] == 'w') {
        send_words(server, 3, (long long[]){0, key, number(field(line, "value"))});
    } else if (type[1] == 'r') {
        send_words(server, 4, (long long[]){0, 0, 0, key});
    } else {
        send_words(server, 6, (long long[]){0, 0, 0, key, number(field(line, "from")), number(field(line, "to"))});
    }
}

static void write_error(int code, char *body) { sprintf(body, "\"type\":\"error\",\"code\":%d", code); }

static void read_line(FILE *server, char *line) {
    if (!fgets(line, MAX_LINE, server)) exit(1);
}

// Writes the fields of the reply to `body`.
static void read_response(FILE *server, bool is_text, char *body) {
    char line[MAX_LINE];
    read_line(server, line);
    if (line[0] == '-') {
        write_error(strstr(line, "TRYAGAIN") ? UNAVAILABLE : UNKNOWN, body);
    } else if (line[0] == '+') {
        strcpy(body, "\"type\":\"write_ok\"");
    } else if (atoi(line + 1) < 0) {
        write_error(NO_VALUE, body);
    } else if (line[0] == ':' && atoi(line + 1) == 0) {
        write_error(MISMATCH, body);
    } else if (line[0] == ':') {
        strcpy(body, "\"type\":\"cas_ok\"");
    } else {
        read_line(server, line);
        const char *quote = is_text ? "\"" : "";
        sprintf(body, "\"type\":\"read_ok\",\"value\":%s%lld%s", quote, atoll(line), quote);
    }
}

int main(int count, char **arguments) {
    if (count != 2) return fputs("usage: adapter ADDRESS\n", stderr), 2;
    FILE *server = NULL;
    char line[MAX_LINE];
    while (fgets(line, sizeof line, stdin)) {
        if (field(line, "type")[1] == 'i') continue;
        if (!server) server = connect_to(arguments[1]);
        char body[MAX_LINE];
        if (server) {
            send_request(server, line);
            read_response(server, *field(line, "key") == '"', body);
        } else {
            write_error(UNAVAILABLE, body);
        }
        printf("{\"body\":{\"in_reply_to\":%lld,%s}}\n", number(field(line, "msg_id")), body);
        fflush(stdout);
    }
}
