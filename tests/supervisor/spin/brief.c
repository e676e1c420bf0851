// Usage: brief KIND. Runs a loop that is brief on a real machine, and fails if it is not.
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#include "../cpu.h"

#define KIND(name) if (!strcmp(arguments[count - 1], name))

static long monotonic(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec * 1000000000 + time.tv_nsec;
}

static long without_vdso(void) {
  struct timespec time;
  syscall(SYS_clock_gettime, CLOCK_MONOTONIC, &time);
  return time.tv_sec * 1000000000 + time.tv_nsec;
}

static long date(void) {
  struct timeval time;
  gettimeofday(&time, NULL);
  return time.tv_sec * 1000000000 + time.tv_usec * 1000;
}

static long cpu_time(void) { return clock() * 1000; }

static void calibrate(long (*now)(void), long factor, long goal) {
  for (long work = 16; work < 1 << 30; work *= factor) {
    long start = now();
    for (volatile long i = 0; i < work; i++) {}
    if (now() - start > goal) return;
  }
  exit(1);
}

static void await_timers(void) {
  struct epoll_event event;
  long polls = 0, left, epoll = epoll_create(1);
  for (int timer = 0; timer < 20; timer++) {
    for (long due = monotonic() + 10300000; (left = due - monotonic()) > 0; polls++) epoll_wait(epoll, &event, 1, left / 1000000);
    if (left < -500000 || polls > 2000) exit(1);
  }
}

static atomic_int turn;

static void *take_turns(void *player) {
  for (int round = 0; round < 20; round++) {
    while (turn != (long)player) {}
    turn = (turn + 1) % 3;
  }
  return NULL;
}

// All registers recur in the first loop, but it computes in a page far from the stack.
static void spin_with_large_heap(void) {
  pthread_t others[2];
  long *heap = memset(malloc(600 << 20), 1, 600 << 20);
  for (long player = 0; player < 2; player++) pthread_create(&others[player], NULL, take_turns, (void *)player);
  heap[50000] = 200000000;
  COUNT_DOWN(heap[50000]);
  if (turn) exit(1);
  take_turns((void *)2);
}

int main(int count, char **arguments) {
  long start = monotonic();
  KIND("doubling") for (int sample = 0; sample < 20; sample++) calibrate(monotonic, 2, 1000);
  KIND("tenfold") calibrate(monotonic, 10, 1000);
  KIND("long") calibrate(monotonic, 2, 50000000);
  KIND("syscall") calibrate(without_vdso, 2, 1000);
  KIND("date") calibrate(date, 4, 1000);
  KIND("cpu_time") calibrate(cpu_time, 2, 1000);
  KIND("reads") for (long read = 1; read < 500; read++) if (monotonic() != start + read) return 1;
  KIND("benchmark") for (volatile long size = 16; size <= 1 << 22; size *= 2) if (monotonic() - start > 1000) return 1;
  KIND("timers") await_timers();
  KIND("large") spin_with_large_heap();
  printf("%s: %.3f\n", arguments[count - 1], (monotonic() - start) / 1e9);
}
