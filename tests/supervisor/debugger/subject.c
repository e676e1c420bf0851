// Programs to debug. The first argument chooses one.
#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "../cpu.h"

long count, other, *slot = &other;
volatile int flag, alarms;
char buffer[8192];
int ends[2];

void start(void *(*body)(void *)) {
    pthread_t thread;
    pthread_create(&thread, NULL, body, NULL);
}

void *evict(void *unused) {
    usleep(1100000);
    slot = NULL; // clears
    return unused;
}

void crash(void) {
    start(evict);
    for (;;) {
        usleep(250000);
        ++*slot; // crashes
    }
}

// The registers are the same in every call.
void tick(void) {
    INCREMENT(count); // counts
    flag = 0;
}

void *ticker(void *unused) {
    for (int round = 0; round < 3; round++) {
        for (int i = 0; i < 3; i++) tick();
        usleep(10000);
    }
    return unused;
}

void on_alarm(int signal) { alarms += signal; }

void *feed(void *unused) {
    usleep(300000);
    write(ends[1], "x", 1);
    tick();
    usleep(300000);
    flag = 1;
    return unused;
}

// Prints whatever single steps could disturb.
void fragile(void) {
    struct timespec now;
    sigset_t mask;
    read(ends[0], buffer + 4096, 1); // reads
    identify_cpu();
    clock_gettime(CLOCK_MONOTONIC, &now);
    unsigned long tsc = read_counter(), trap_flag = read_trap_flag();
    signal(SIGTRAP, on_alarm);
    sigfillset(&mask);
    sigprocmask(SIG_BLOCK, &mask, NULL);
    sigprocmask(SIG_BLOCK, NULL, &mask);
    int keeps_traps = sigismember(&mask, SIGTRAP) && signal(SIGTRAP, SIG_DFL) == on_alarm;
    dprintf(1, "%lu %lx %ld %d %d\n", tsc, trap_flag, now.tv_nsec, alarms, keeps_traps);
}

void spin(void) {
    while (!flag) {}
    char *to = buffer; // has spun
    size_t length = sizeof buffer;
    FILL(to, 'y', length); // fills
}

void family(void) {
    int status = 0;
    double (*root)(double) = dlsym(dlopen("libm.so.6", RTLD_NOW), "cbrt");
    if (!fork()) tick(), _exit(7);
    wait(&status);
    dprintf(1, "%g %d %d\n", root(27), status, system("true"));
    tick();
}

void recovered(long starts) { count = starts; }

void recover(const char *path) {
    int fd = open(path, O_WRONLY | O_CREAT | O_APPEND, 0644);
    write(fd, "s", 1);
    sync();
    recovered(lseek(fd, 0, SEEK_END));
    write(fd, "u", 1);
}

int main(int argc, char **argv) {
    if (!strcmp(argv[1], "crash")) crash();
    if (!strcmp(argv[1], "child") && !fork()) crash();
    if (!strcmp(argv[1], "tick")) start(ticker), ticker(NULL);
    if (!strcmp(argv[1], "often")) while (count < 100000) if (++count % 100 == 0) usleep(1000);
    if (!strcmp(argv[1], "family")) family();
    if (!strcmp(argv[1], "recover")) recover(argv[argc - 1]);
    if (!strcmp(argv[1], "compute")) for (sleep(1);;) count++; // computes
    if (!strcmp(argv[1], "fragile")) {
        pipe(ends), signal(SIGALRM, on_alarm), ualarm(100000, 0), start(feed);
        fragile(), spin();
    }
    for (;;) pause();
}
