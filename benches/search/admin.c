// Sends an operator's command to the server on this node, and repeats it for a while if it is rejected.
//
// Usage: admin add ID | remove ID | compact | leads. It exits with 1 if a change has been made before, and says so.
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { PORT = 6379, MAX_LINE = 64, MAX_ATTEMPTS = 10, RETRY_US = 100000 };

static void fail(const char *message) {
    puts(message);
    exit(1);
}

static void read_line(FILE *server, char *line) {
    if (!fgets(line, MAX_LINE, server)) fail("the connection is lost");
}

int main(int count, char **arguments) {
    if (count < 2 || count > 3) fail("usage: admin add ID | remove ID | compact | leads");
    const char *command = arguments[1], *id = count == 3 ? arguments[2] : "0";
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    struct sockaddr_in address = {AF_INET, htons(PORT), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    if (connect(fd, (struct sockaddr *)&address, sizeof address)) fail("cannot connect");
    FILE *server = fdopen(fd, "r");
    char line[MAX_LINE];
    for (int attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
        if (attempt) usleep(RETRY_US);
        dprintf(fd, "*2\r\n$%zu\r\n%s\r\n$%zu\r\n%s\r\n", strlen(command), command, strlen(id), id);
        read_line(server, line);
        if (!strstr(line, "TRYAGAIN")) break;
    }
    if (line[0] == '-') fail(strtok(line + 1, "\r"));
    if (line[0] == ':' && line[1] == '0') fail(strcmp(command, "add") ? "not a member" : "already a member");
    if (line[0] == '$') read_line(server, line);
    if (!strcmp(command, "leads") && line[0] != '1') fail("not the leader");
}
