// Usage: loops KIND. The main thread waits in a loop of this kind, which another thread ends after 5 seconds.
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "../cpu.h"

#define KIND(name) if (!strcmp(kind, name))

static const char *kind;
static atomic_int done, turn, signals;
static volatile long in_memory;
static _Alignas(16) volatile long pair[2];
static pthread_spinlock_t spinlock;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

static double now(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec + time.tv_nsec / 1e9;
}

static void play(int player) {
  for (int round = 0; round < 200; round++) {
    while (turn != player) {}
    turn = !player;
  }
}

static void count_signal(int number) { signals += number != 0; }

__attribute__((noinline)) static void count_until_done(void) { while (!done) in_memory++; }

__attribute__((noinline)) static void search_until_done(void) {
  for (unsigned long bits = 1; !done && bits != 5;) bits ^= bits << 7, bits ^= bits >> 9;
}

static void *finish(void *unused) {
  KIND("ping_pong") play(1);
  for (int second = 0; second < 5; second++) sleep(1);
  pthread_mutex_lock(&mutex), done = pair[0] = 1, pthread_mutex_unlock(&mutex);
  pthread_spin_unlock(&spinlock);
  return unused;
}

static void wait_for_child(void) {
  atomic_int *flag = mmap(NULL, sizeof *flag, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (!fork()) sleep(2), *flag = 1, pause();
  while (!*flag) {}
}

// The child spins while it is stopped, continued and killed.
static void control_child(void) {
  int status, child = fork();
  if (!child) for (;;) {}
  sleep(1), kill(child, SIGSTOP), waitpid(child, &status, WUNTRACED), printf("stopped %d, ", WSTOPSIG(status));
  sleep(1), kill(child, SIGCONT);
  sleep(1), kill(child, SIGTERM), waitpid(child, &status, 0), printf("killed %d, ", WTERMSIG(status));
}

int main(int count, char **arguments) {
  pthread_t other;
  sigset_t all;
  unsigned phase = 0;
  double start = now();
  kind = arguments[count - 1];
  sigfillset(&all);
  signal(SIGALRM, count_signal), signal(SIGVTALRM, count_signal);
  pthread_spin_init(&spinlock, 0), pthread_spin_lock(&spinlock);
  pthread_create(&other, NULL, finish, NULL);

  KIND("flag") while (!done) {}
  KIND("spinlock") pthread_spin_lock(&spinlock);
  KIND("mutex") for (int seen = 0; !seen;) pthread_mutex_lock(&mutex), seen = done, pthread_mutex_unlock(&mutex);
  KIND("blocked_signals") for (pthread_sigmask(SIG_BLOCK, &all, NULL); !done;) {}
  // These print at which state of its cycle the thread was parked.
  KIND("phase") while (!done) phase = (phase + 1) % 7;
  KIND("long_phase") while (!done) phase = (phase + 1) % 100;
  KIND("phase_in_memory") while (!done) ADD_16_TO_BYTE(in_memory);
  KIND("ping_pong") play(0);
  KIND("alarm") for (alarm(2); !signals;) {}
  KIND("cpu_timer") for (setitimer(ITIMER_VIRTUAL, &(struct itimerval){.it_value.tv_usec = 10000}, NULL); !signals;) {}
  KIND("shared") wait_for_child();
  KIND("job_control") control_child();
  KIND("counter") count_until_done(), in_memory = 0;
  KIND("atomic_counter") {
    for (; !done; phase++) ADD_ATOMICALLY(in_memory);
    printf("lost %u, ", phase - (unsigned)in_memory);
  }
  KIND("atomic_pair") {
    while (SWAP_PAIR(pair) != 1) {}
    printf("pair %ld %ld, ", pair[0], pair[1]);
  }
  KIND("search") search_until_done();
  // The general-purpose registers recur in these, although they compute.
  KIND("compute_in_memory") {
    in_memory = 200000000;
    COUNT_DOWN(in_memory);
  }
  KIND("compute_in_vectors") for (double sum = 0; sum < 2e8; sum++) KEEP_FLOAT(sum);
  printf("%s: %.3f, phase %ld\n", kind, now() - start, phase + in_memory);
}
