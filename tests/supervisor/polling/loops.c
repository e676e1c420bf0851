// Usage: loops POLL wait SECONDS, or loops POLL work ROUNDS. Polls in a loop, and prints the milliseconds and the rounds
// that this took. A wait for a file ends when another process has created `stop`, and has written to `content`.
#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

static long deadline;
static int content;
static char byte;

static long milliseconds(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static int by_clock(void) { return milliseconds() >= deadline; }
static int by_exists(void) { return access("stop", F_OK) == 0; }
static int by_either(void) { return access("other", F_OK) == 0 || by_exists(); }
static int by_tail(void) { return read(content, &byte, 1) > 0; }

static int by_reopen(void) {
  close(content);
  content = open("content", O_RDONLY);
  return by_tail();
}

static int by_poll(void) {
  poll(NULL, 0, 0);
  return by_clock();
}

static int by_yield(void) {
  sched_yield();
  return by_clock();
}

static int by_count(void) {
  static long attempts;
  printf("%ld\n", attempts++);
  fflush(stdout);
  return by_clock();
}

static int by_nap(void) {
  usleep(1);
  return by_clock();
}

// Takes three arguments for each loop.
int main(int count, char **arguments) {
  const char *names[] = {"clock", "exists", "either", "tail", "reopen", "poll", "yield", "count", "nap"};
  int (*polls[])(void) = {by_clock, by_exists, by_either, by_tail, by_reopen, by_poll, by_yield, by_count, by_nap};
  content = open("content", O_RDONLY);
  // Single steps must leave SIGTRAP blocked.
  sigset_t signals;
  sigfillset(&signals);
  sigprocmask(SIG_BLOCK, &signals, NULL);
  for (char **loop = arguments + 1; loop < arguments + count; loop += 3) {
    int index = 0;
    while (strcmp(names[index], loop[0])) index++;
    long amount = atol(loop[2]);
    long start = milliseconds();
    long rounds = 0;
    deadline = start + amount * 1000;
    if (!strcmp(loop[1], "wait")) {
      while (!polls[index]()) rounds++;
    } else {
      for (volatile unsigned long hash = 1; rounds < amount; rounds++) hash = hash * 31 + polls[index]();
    }
    printf("%ld %ld\n", milliseconds() - start, rounds);
    fflush(stdout);
  }
  raise(SIGTRAP);
}
