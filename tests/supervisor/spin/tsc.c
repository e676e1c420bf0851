// One thread reads the CPU's counter while it waits for another, as Valkey does with I/O threads. Before that, it times some work.
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "../cpu.h"

static atomic_int is_done;

static long milliseconds(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static void *work(void *unused) {
    for (int round = 0; round < 100; round++) usleep(1000);
    is_done = 1;
    return unused;
}

int main(void) {
    long start = milliseconds();
    for (int round = 0; round < 25000; round++) read_counter();
    printf("work took %ld ms\n", milliseconds() - start);
    pthread_t thread;
    if (pthread_create(&thread, 0, work, 0)) return 1;
    while (!is_done) read_counter();
    return pthread_join(thread, 0);
}
