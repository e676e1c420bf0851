// Acknowledges every write, in Redis's protocol or over HTTP, and has no key. It costs next to nothing, so that a run
// shows the cost of splitbrain.
#include <netinet/in.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

enum { PORT = 6379, MAX_FDS = 64 };

static const char *response_to(const char *request) {
    if (request[0] == '*') return strstr(request, "\r\nSET\r\n") ? "+OK\r\n" : "$-1\r\n";
    return "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n";
}

int main(void) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(PORT)};
    struct pollfd fds[MAX_FDS] = {{socket(AF_INET, SOCK_STREAM, 0), POLLIN, 0}};
    if (bind(fds[0].fd, (struct sockaddr *)&address, sizeof address) || listen(fds[0].fd, MAX_FDS)) return 1;
    for (int open = 1; poll(fds, open, -1) > 0;) {
        for (int i = open - 1; i > 0; i--) {
            if (!fds[i].revents) continue;
            char request[4096] = {0};
            int is_open = read(fds[i].fd, request, sizeof request - 1) > 0;
            const char *response = response_to(request);
            if (is_open && write(fds[i].fd, response, strlen(response)) > 0) continue;
            close(fds[i].fd);
            fds[i] = fds[--open];
        }
        if (fds[0].revents && open < MAX_FDS) fds[open++] = (struct pollfd){accept(fds[0].fd, NULL, NULL), POLLIN, 0};
    }
}
