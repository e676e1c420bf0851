// Crashes or hangs in the way that its argument names. Tests find lines by their comments.
#include <fcntl.h>
#include <netinet/in.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int *volatile nowhere;
void (*volatile callback)(void);
volatile long counter;
pthread_mutex_t journal = PTHREAD_MUTEX_INITIALIZER, table = PTHREAD_MUTEX_INITIALIZER;

static inline __attribute__((always_inline)) void store(void) {
    *nowhere = 1; // store
}

void apply(void) {
    store(); // apply
}

void handler(int signal) {
    abort(); // handler
}

void recurse(void) {
    if (++counter) recurse(); // recurse
}

void *flush(void *unused) {
    pthread_mutex_lock(&journal);
    sleep(1);
    pthread_mutex_lock(&table); // flush
    return unused;
}

void compact(void) {
    pthread_t thread;
    pthread_create(&thread, NULL, flush, NULL);
    pthread_mutex_lock(&table);
    sleep(1);
    pthread_mutex_lock(&journal); // compact
}

void serve(void) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(80)};
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    bind(listener, (struct sockaddr *)&address, sizeof address);
    listen(listener, 1);
    for (;;) accept(listener, NULL, NULL); // serve
}

void compute(void) {
    syscall(SYS_mkdirat, AT_FDCWD, "computes", 0700); for (;;) counter++; // compute
}

void answer_init(void) {
    char line[1000];
    fgets(line, sizeof line, stdin);
    int id = atoi(strstr(line, "\"msg_id\":") + 9);
    printf("{\"src\":\"s1\",\"dest\":\"master\",\"body\":{\"type\":\"init_ok\",\"in_reply_to\":%d}}\n", id);
    fflush(stdout);
}

int main(int argc, char **argv) {
#define IS(name) (strcmp(argv[1], name) == 0)
    if (IS("maelstrom")) answer_init();
    if (IS("child") && fork()) serve();
    sleep(1);
    if (IS("handler")) signal(SIGSEGV, handler);
    if (IS("callback")) callback(); // callback
    if (IS("vdso")) clock_gettime(CLOCK_MONOTONIC, (void *)nowhere); // vdso
    if (IS("overflow")) recurse();
    if (IS("deadlock")) compact();
    if (IS("serve")) serve();
    if (IS("compute")) compute();
    if (IS("sleep")) sleep(99);
    if (IS("refused")) return syscall(SYS_io_uring_setup, 1, NULL) < 0;
    if (IS("landlock")) return syscall(444, NULL, 0, 1) < 0; // older headers lack the name
    if (IS("probe")) return syscall(SYS_io_uring_setup, 1, NULL) < 0 && socket(AF_INET, SOCK_STREAM, 0) > 0;
    apply(); // main
}
