// An adapter for the stores in programs/, which know only integer keys and cannot list them.
//
// After an I/O error the adapter exits, which leaves the outcome unknown.
#include "requests.h"
#include <arpa/inet.h>
#include <stdbool.h>
#include <unistd.h>

static FILE *connect_to(const char *address) {
    int server = socket(AF_INET, SOCK_STREAM, 0);
    struct sockaddr_in peer = {AF_INET, htons(PORT), .sin_addr = {inet_addr(address)}};
    if (connect(server, (struct sockaddr *)&peer, sizeof peer) == 0) return fdopen(server, "r");
    close(server);
    return NULL;
}

static void send_request(FILE *server, const char *line) {
    char text[MAX_LINE];
    write_command(line, text);
    if (dprintf(fileno(server), "%s", text) < 0) exit(1);
}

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
        print_reply(line, body);
    }
}
