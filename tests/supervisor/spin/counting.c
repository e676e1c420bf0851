// Usage: counting KIND. The main thread is in a loop that changes memory. Another thread sets `done` after a second.
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define KIND(name) if (!strcmp(kind, name))
#define KEEP(value) __asm__ volatile("" : "+r"(value))

static const char *kind;
static atomic_int done, turn;
static volatile unsigned long rounds, ring[64];
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

static double now(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec + time.tv_nsec / 1e9;
}

static unsigned long scramble(unsigned long bits) { return bits ^= bits << 13, bits ^= bits >> 7, bits ^ bits << 17; }

__attribute__((noinline)) static long fibonacci(int n) { return rounds++, n < 2 ? n : fibonacci(n - 1) + fibonacci(n - 2); }

__attribute__((noinline)) static void play(int player) {
  for (int round = 0; round < 100; round++) {
    while (turn != player) rounds++;
    turn = !player;
  }
}

static void *finish(void *unused) {
  KIND("ping_pong") play(1);
  sleep(1);
  pthread_mutex_lock(&mutex), done = 1, pthread_mutex_unlock(&mutex);
  return unused;
}

int main(int count, char **arguments) {
  pthread_t other;
  unsigned long local = 1;
  double start = now(), sum = 0;
  kind = arguments[count - 1];
  pthread_create(&other, NULL, finish, NULL);

  // These wait.
  KIND("memory") while (!done) rounds++;
  KIND("register") while (!done) local++;
  KIND("float") while (!done) sum += 0.5;
  KIND("random") while (!done) if ((local = scramble(local)) & 3) rounds++;
  KIND("rand") while (!done) local += rand();
  KIND("ring") while (!done) ring[rounds++ % 64]++;
  KIND("backoff") while (!done) if (++rounds > 100) for (int i = 0; i < 300; i++) KEEP(i);
  KIND("mutex") for (int seen = 0; !seen; rounds++) pthread_mutex_lock(&mutex), seen = done, pthread_mutex_unlock(&mutex);
  KIND("large") for (rounds = !memset((void *)(ring[0] = (long)malloc(64 << 20)), 1, 64 << 20); !done;) rounds++;
  KIND("ping_pong") play(0);
  // These compute for about a second, and end by themselves.
  KIND("bound") for (; !done && local < 2000000000; local++) KEEP(local);
  KIND("unsigned") for (unsigned i = 0; i != 3000000000; i++) KEEP(i);
  KIND("nested") for (long i = 0; i < 200000000; i++) for (int j = 0; j < 10; j++) KEEP(j);
  KIND("quotient") for (; local / 1000000000 < 2; local++) KEEP(local);
  KIND("search") while (!done && (local = scramble(local)) % 600000000) {}
  KIND("recursion") local = fibonacci(41);
  KIND("limit") while (sum < 4e8) sum += 0.5;
  printf("%s: %.3f, %lu\n", kind, now() - start, rounds + local + (long)sum);
}
