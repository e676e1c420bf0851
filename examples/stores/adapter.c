/* An adapter that types requests into splitbrain's own `client`. Usage: adapter SERVER_ID CLIENT_OPTION...
 * It is in C because a search starts it thousands of times: with Python, a schedule takes several times as long. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { UNKNOWN = 13, NO_SUCH_KEY = 20, OTHER_VALUE = 22 };
enum { IDS_OF_A_SERVER = 300 };

static char request[4096];

/* Returns the number after a piece of the request. All keys and values of the workloads are numbers. */
static long number_after(const char *text) {
    const char *at = strstr(request, text);
    if (!at) {
        fprintf(stderr, "no %s in %s", text, request);
        exit(1);
    }
    return atol(at + strlen(text));
}

/* Returns an id that no recent client had. Servers refuse one that was last used at a later date, which a fault may set. */
static long new_client_id(const char *server) {
    FILE *starts = fopen("/tmp/client-starts", "a");
    if (!starts || fputc('.', starts) == EOF || fflush(starts)) exit(1);
    return (atol(server) - 1) * IDS_OF_A_SERVER + ftell(starts) % IDS_OF_A_SERVER + 1;
}

/* Starts `client ID OPTION...`, whose arguments replace the adapter's own. */
static void start_client(char **arguments, FILE **commands, FILE **answers) {
    static char id[32];
    int input[2], output[2];
    snprintf(id, sizeof id, "%ld", new_client_id(arguments[1]));
    arguments[0] = "client";
    arguments[1] = id;
    if (pipe(input) || pipe(output)) exit(1);
    if (fork() == 0) {
        dup2(input[0], 0);
        dup2(output[1], 1);
        close(input[1]);
        execvp("client", arguments);
        perror("client");
        _exit(1);
    }
    close(output[1]);
    *commands = fdopen(input[1], "w");
    *answers = fdopen(output[0], "r");
}

/* Types the request, and returns its type. */
static const char *type_request(FILE *commands) {
    long key = number_after("\"key\":");
    if (strstr(request, "\"type\":\"read\"")) {
        fprintf(commands, "get %ld\n", key);
        return "read";
    }
    if (strstr(request, "\"type\":\"write\"")) {
        fprintf(commands, "put %ld %ld\n", key, number_after("\"value\":"));
        return "write";
    }
    fprintf(commands, "cas %ld %ld %ld\n", key, number_after("\"from\":"), number_after("\"to\":"));
    return "cas";
}

static void reply(const char *type, const char *answer) {
    printf("{\"body\":{\"in_reply_to\":%ld,", number_after("\"msg_id\":"));
    if (strcmp(answer, "success\n") == 0) {
        printf("\"type\":\"%s_ok\"", type);
    } else if (isdigit((unsigned char)answer[0])) {
        printf("\"type\":\"read_ok\",\"value\":%ld", atol(answer));
    } else {
        int is_missing = strcmp(answer, "KEY_DOES_NOT_EXIST\n") == 0;
        int differs = strcmp(answer, "PRECONDITION_FAILED\n") == 0;
        printf("\"type\":\"error\",\"code\":%d", is_missing ? NO_SUCH_KEY : differs ? OTHER_VALUE : UNKNOWN);
    }
    puts("}}");
    fflush(stdout);
}

int main(int count, char **arguments) {
    FILE *commands, *answers;
    char answer[256];
    /* The first request is `init`, which needs no reply. */
    if (count < 2 || !fgets(request, sizeof request, stdin)) return 1;
    const char *server = arguments[1];
    start_client(arguments, &commands, &answers);
    fprintf(commands, "reconnect %s\n", server);
    while (fgets(request, sizeof request, stdin)) {
        const char *type = type_request(commands);
        fflush(commands);
        if (!fgets(answer, sizeof answer, answers)) return 1;
        reply(type, answer);
    }
    return 0;
}
