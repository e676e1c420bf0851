// Looks up the names of peers in threads, so that a slow name server does not stop the event loop.
//
// After a failed lookup, the last address stays in use.
#include "node.h"
#include <netdb.h>
#include <pthread.h>

enum { LOOKUP_INTERVAL_MS = 500 };

typedef struct {
    _Atomic uint32_t address;
    _Atomic bool is_running;
    int64_t next_ms;
} Lookup;

static Lookup lookups[SERVERS + 1];

static void *resolve(void *argument) {
    Lookup *lookup = argument;
    char name[16];
    sprintf(name, "s%d", (int)(lookup - lookups));
    struct addrinfo hints = {.ai_family = AF_INET, .ai_socktype = SOCK_STREAM}, *found;
    if (!getaddrinfo(name, NULL, &hints, &found)) {
        lookup->address = ((struct sockaddr_in *)found->ai_addr)->sin_addr.s_addr;
        freeaddrinfo(found);
    }
    lookup->is_running = false;
    return NULL;
}

uint32_t look_up(int peer) {
    Lookup *lookup = &lookups[peer];
    if (lookup->address && bug("resolves-once")) return lookup->address;
    if (!lookup->is_running && due(lookup->next_ms)) {
        lookup->is_running = true;
        lookup->next_ms = now_ms + LOOKUP_INTERVAL_MS;
        pthread_t thread;
        if (pthread_create(&thread, NULL, resolve, lookup)) die("cannot start a thread");
        pthread_detach(thread);
    }
    return lookup->address;
}
