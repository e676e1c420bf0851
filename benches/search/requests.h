// Translates the requests of the adapter protocol for the stores in programs/.
//
// A key that is a string becomes its hash. Values must be integers, also if they are written as strings.
#pragma once
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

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

// The stores tell commands apart by the number of their words, and ignore the lengths.
static void write_words(int count, const long long *words, char *text) {
    int length = sprintf(text, "*%d\r\n", count);
    for (int i = 0; i < count; i++) length += sprintf(text + length, "$0\r\n%lld\r\n", words[i]);
}

static void write_command(const char *line, char *text) {
    const char *type = field(line, "type");
    long long key = key_of(field(line, "key"));
    if (type[1] == 'w') {
        write_words(3, (long long[]){0, key, number(field(line, "value"))}, text);
    } else if (type[1] == 'r') {
        write_words(4, (long long[]){0, 0, 0, key}, text);
    } else {
        write_words(6, (long long[]){0, 0, 0, key, number(field(line, "from")), number(field(line, "to"))}, text);
    }
}

static void write_error(int code, char *body) { sprintf(body, "\"type\":\"error\",\"code\":%d", code); }

static void print_reply(const char *line, const char *body) {
    printf("{\"body\":{\"in_reply_to\":%lld,%s}}\n", number(field(line, "msg_id")), body);
    fflush(stdout);
}
