// A server that does what a request names, and answers what it has found. Linux decides that, so the answer is the same
// with and without virtual time.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

static char found[1024];
static size_t length;

static void say(const char *format, ...) {
  va_list values;
  va_start(values, format);
  length += vsnprintf(found + length, sizeof found - length, format, values);
  va_end(values);
}

static sem_t semaphore;

static pthread_t meanwhile(void *(*task)(void *)) {
  pthread_t thread;
  pthread_create(&thread, NULL, task, NULL);
  return thread;
}

static void sleep_milliseconds(int milliseconds) {
  struct timespec span = {0, milliseconds * 1000000};
  while (nanosleep(&span, &span));
}

// Signals.

static void say_signal(int signal, siginfo_t *information, void *context) {
  (void)context;
  say("%d with %d of %s; ", signal - SIGRTMIN, information->si_value.sival_int,
      information->si_code == SI_TIMER ? "a timer" : information->si_pid == getpid() ? "itself" : "others");
}

static void install(int signal) {
  struct sigaction action = {.sa_sigaction = say_signal, .sa_flags = SA_SIGINFO};
  sigaction(signal, &action, NULL);
}

static void say_cleaned(void *unused) { say("cleaned, "), (void)unused; }

static void *wait_until_canceled(void *unused) {
  pthread_cleanup_push(say_cleaned, NULL);
  for (;;) pause();
  pthread_cleanup_pop(0);
  return unused;
}

static void *say_user(void *unused) {
  sem_wait(&semaphore);
  say("%ld", syscall(SYS_geteuid));
  return unused;
}

static void say_value(union sigval value) { say("thread with %d", value.sival_int), sem_post(&semaphore); }

static void set_timer(struct sigevent *event) {
  struct itimerspec after = {{0, 0}, {0, 20000000}};
  timer_t timer;
  timer_create(CLOCK_MONOTONIC, event, &timer), timer_settime(timer, 0, &after, NULL);
}

static void say_child(int signal) { (void)signal, say("child "); }

static void end_by_signal(int signal) { _exit(signal); }

// Files.

static int ends[2];

static void *write_for_ever(void *unused) {
  for (;;) (void)!write(ends[1], "", 1), sleep_milliseconds(5);
  return unused;
}

static char many[1000000];

// Reads until everybody has closed the other end.
static void *read_all(void *unused) {
  static char bytes[30000];
  size_t count = 0, wrong = 0;
  for (ssize_t length; (length = read(ends[0], bytes, sizeof bytes)) > 0; count += length)
    for (ssize_t place = 0; place < length; place++) wrong += bytes[place] != many[count + place];
  say("%zu read, %zu wrong; ", count, wrong);
  return unused;
}

static pthread_t reader;
static void read_meanwhile(void) {
  for (size_t place = 0; place < sizeof many; place++) many[place] = place * 7919 >> 8;
  reader = meanwhile(read_all);
}
static void end_reading(void) { close(ends[1]), pthread_join(reader, NULL), close(ends[0]); }
static void say_alarm(int signal) { (void)signal, say("alarm, "); }

// Mutexes.

static pthread_mutex_t *mutex;

static void make_mutex(int robustness, int protocol) {
  pthread_mutexattr_t kind;
  pthread_mutexattr_init(&kind), pthread_mutexattr_setpshared(&kind, PTHREAD_PROCESS_SHARED);
  pthread_mutexattr_setrobust(&kind, robustness), pthread_mutexattr_setprotocol(&kind, protocol);
  mutex = mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  pthread_mutex_init(mutex, &kind);
}

static void say_lock(void) {
  int result = pthread_mutex_lock(mutex);
  say(result == EOWNERDEAD ? "locked after a death, " : result ? "not locked, " : "locked, ");
}

static void *lock_and_end(void *unused) {
  return pthread_mutex_lock(mutex), sem_post(&semaphore), sleep_milliseconds(20), unused;
}

static void *lock_for_a_while(void *unused) {
  return pthread_mutex_lock(mutex), sleep_milliseconds(20), say("unlocked %d, ", pthread_mutex_unlock(mutex)), unused;
}

// Says whether a file in /proc has these numbers of a process and its parent, and how many trace the process.
static void say_numbers(const char *path, pid_t process, pid_t parent) {
  FILE *file = fopen(path, "r");
  char line[512];
  int id = 0, above = 0, tracer = 0;
  while (file && fgets(line, sizeof line, file)) {
    sscanf(line, "%d (%*[^)]) %*c %d", &id, &above);
    sscanf(line, "Pid: %d", &id), sscanf(line, "PPid: %d", &above), sscanf(line, "TracerPid: %d", &tracer);
  }
  say("%d %d %d, ", id == process, above == parent, tracer);
  if (file) fclose(file);
}

static void *write_late(void *unused) { return sleep_milliseconds(40), (void)!write(ends[1], "a", 1), unused; }

static void *read_late(void *unused) {
  char byte = 0;
  sleep_milliseconds(20), meanwhile(write_late), (void)!read(ends[0], &byte, 1);
  return _exit(byte == 'a'), unused;
}

#define CASE(name) if (!strcmp(what, name))

static void look(const char *what) {
  CASE("pthread_cancel") {
    void *result;
    pthread_t thread = meanwhile(wait_until_canceled);
    sleep_milliseconds(20), pthread_cancel(thread), pthread_join(thread, &result);
    say(result == PTHREAD_CANCELED ? "canceled" : "ended");
  }
  CASE("seteuid in all threads") {
    pthread_t thread = meanwhile(say_user);
    uid_t user = geteuid();
    sleep_milliseconds(20);
    say("%d, ", seteuid(user ? user : 65534)), sem_post(&semaphore), pthread_join(thread, NULL), say(", %d", seteuid(user));
  }
  CASE("sigqueue") {
    sigset_t signals;
    install(SIGRTMIN + 1), install(SIGRTMIN + 2);
    sigemptyset(&signals), sigaddset(&signals, SIGRTMIN + 1), sigaddset(&signals, SIGRTMIN + 2);
    pthread_sigmask(SIG_BLOCK, &signals, NULL);
    for (int value = 1; value < 4; value++) sigqueue(getpid(), SIGRTMIN + 2 - value % 2, (union sigval){value});
    say("now ");
    pthread_sigmask(SIG_UNBLOCK, &signals, NULL);
  }
  CASE("sigqueue to a child") {
    int status;
    sigset_t signals, before;
    // On a busy machine the signal may come before the child waits for it.
    sigemptyset(&signals), sigaddset(&signals, SIGRTMIN + 3), pthread_sigmask(SIG_BLOCK, &signals, &before);
    pid_t child = fork();
    if (!child) install(SIGRTMIN + 3), sigsuspend(&before), _exit(length);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    sleep_milliseconds(20), sigqueue(child, SIGRTMIN + 3, (union sigval){7}), waitpid(child, &status, 0);
    say("%d", WEXITSTATUS(status));
  }
  CASE("sigwaitinfo") {
    siginfo_t information;
    sigset_t signals;
    sigemptyset(&signals), sigaddset(&signals, SIGRTMIN + 4), pthread_sigmask(SIG_BLOCK, &signals, NULL);
    struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGRTMIN + 4, .sigev_value.sival_int = 5};
    set_timer(&event);
    say_signal(sigwaitinfo(&signals, &information), &information, NULL);
  }
  CASE("timer with a real-time signal") {
    struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGRTMIN, .sigev_value.sival_int = 6};
    install(SIGRTMIN), set_timer(&event), pause();
  }
  CASE("timer with a thread") {
    struct sigevent event = {.sigev_notify = SIGEV_THREAD, .sigev_notify_function = say_value, .sigev_value.sival_int = 7};
    set_timer(&event), sem_wait(&semaphore);
  }
  CASE("death by a real-time signal") {
    int status;
    pid_t child = fork();
    if (!child) for (;;) pause();
    sleep_milliseconds(20), kill(child, SIGRTMIN + 5), waitpid(child, &status, 0);
    say("%d", WIFSIGNALED(status) ? WTERMSIG(status) - SIGRTMIN : -1);
  }

  // Processes that are stopped.
  CASE("raise of SIGSTOP") {
    int status;
    pid_t child = fork();
    if (!child) raise(SIGSTOP), sleep_milliseconds(50), _exit(3);
    waitpid(child, &status, WUNTRACED), say("stopped by %d, ", WIFSTOPPED(status) ? WSTOPSIG(status) : -1);
    kill(child, SIGCONT), waitpid(child, &status, WCONTINUED), say(WIFCONTINUED(status) ? "continued, " : "not continued, ");
    waitpid(child, &status, 0), say("%d", WEXITSTATUS(status));
  }
  CASE("timer of a process that is stopped") {
    int status;
    struct itimerval timer = {{0, 0}, {0, 20000}};
    pid_t child = fork();
    if (!child) {
      signal(SIGALRM, end_by_signal), setitimer(ITIMER_REAL, &timer, NULL);
      for (raise(SIGSTOP);;) pause();
    }
    waitpid(child, &status, WUNTRACED), sleep_milliseconds(40), kill(child, SIGCONT), waitpid(child, &status, 0);
    say("%d", WEXITSTATUS(status));
  }
  CASE("SIGSTOP to threads") {
    siginfo_t information;
    char byte;
    (void)!pipe(ends);
    pid_t child = fork();
    if (!child) meanwhile(write_for_ever), write_for_ever(NULL);
    (void)!read(ends[0], &byte, 1), kill(child, SIGSTOP), waitid(P_PID, child, &information, WSTOPPED);
    say("%d by %d, ", information.si_code == CLD_STOPPED, information.si_status);
    struct pollfd output = {ends[0], POLLIN, 0};
    while (poll(&output, 1, 0)) (void)!read(ends[0], &byte, 1);
    say("%d, ", poll(&output, 1, 50)), kill(child, SIGCONT), say("%d, ", poll(&output, 1, 1000));
    kill(child, SIGSTOP), kill(child, SIGKILL), waitpid(child, &information.si_status, 0), say("%d", information.si_status);
    close(ends[0]), close(ends[1]);
  }
  CASE("SIGCHLD of a child that stops") {
    sigset_t signals, none;
    sigemptyset(&none), sigemptyset(&signals), sigaddset(&signals, SIGCHLD);
    signal(SIGCHLD, say_child), pthread_sigmask(SIG_BLOCK, &signals, NULL);
    pid_t child = fork();
    if (!child) for (;;) pause();
    kill(child, SIGSTOP), sigsuspend(&none), say("stopped, "), kill(child, SIGCONT), sigsuspend(&none), say("continued, ");
    kill(child, SIGKILL), waitpid(child, NULL, 0), pthread_sigmask(SIG_UNBLOCK, &signals, NULL), signal(SIGCHLD, SIG_DFL);
  }

  // Files that are full. A thread reads them.
  struct iovec parts[] = {{many, 70000}, {many + 70000, 0}, {many + 70000, 10}, {many + 70010, sizeof many - 70010}};
  CASE("read with a limit") {
    struct timeval limit = {0, 50000};
    char byte;
    socketpair(AF_UNIX, SOCK_STREAM, 0, ends), setsockopt(ends[0], SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
    ssize_t got = recv(ends[0], &byte, 1, 0);
    say("%zd %s", got, strerror(errno)), close(ends[0]), close(ends[1]);
  }
  CASE("signalfd beside timerfd") {
    sigset_t signals;
    sigemptyset(&signals), sigaddset(&signals, SIGUSR1), pthread_sigmask(SIG_BLOCK, &signals, NULL);
    int by_signal = signalfd(-1, &signals, 0), by_time = timerfd_create(CLOCK_MONOTONIC, 0);
    struct itimerspec after = {{0, 0}, {0, 33333333}};
    say("%d, ", timerfd_settime(by_time, 0, &after, NULL)), kill(getpid(), SIGUSR1);
    struct pollfd files[] = {{by_signal, POLLIN, 0}, {by_time, POLLIN, 0}};
    struct signalfd_siginfo information;
    poll(files, 2, -1), say("%d %d, ", files[0].revents, files[1].revents);
    (void)!read(by_signal, &information, sizeof information), poll(files, 2, -1);
    say("%d %d", files[0].revents, files[1].revents), close(by_signal), close(by_time);
  }
  CASE("files after the first thread has ended") {
    int status;
    pid_t child = fork();
    if (!child) (void)!pipe(ends), meanwhile(read_late), pthread_exit(NULL);
    waitpid(child, &status, 0), say("%d", WIFEXITED(status) ? WEXITSTATUS(status) : -1);
  }
  CASE("write") (void)!pipe(ends), read_meanwhile(), say("%zd, ", write(ends[1], many, sizeof many)), end_reading();
  CASE("writev") (void)!pipe(ends), read_meanwhile(), say("%zd, ", writev(ends[1], parts, 4)), end_reading();
  CASE("send") {
    socketpair(AF_UNIX, SOCK_STREAM, 0, ends), read_meanwhile();
    say("%zd, ", send(ends[1], many, sizeof many, MSG_NOSIGNAL)), end_reading();
  }
  CASE("sendmsg") {
    struct msghdr message = {.msg_iov = parts, .msg_iovlen = 4};
    socketpair(AF_UNIX, SOCK_STREAM, 0, ends), read_meanwhile(), say("%zd, ", sendmsg(ends[1], &message, 0)), end_reading();
  }
  CASE("write that a signal ends") {
    struct itimerval timer = {{0, 0}, {0, 20000}};
    struct sigaction action = {.sa_handler = say_alarm};
    (void)!pipe(ends), sigaction(SIGALRM, &action, NULL), setitimer(ITIMER_REAL, &timer, NULL);
    say("%zd, ", write(ends[1], many, sizeof many)), close(ends[0]), close(ends[1]);
  }
  CASE("write of a process") {
    (void)!pipe(ends);
    pid_t child = fork();
    if (!child) close(ends[0]), _exit(write(ends[1], many, sizeof many) != sizeof many);
    int status;
    close(ends[1]), read_all(NULL), waitpid(child, &status, 0), say("%d", status), close(ends[0]);
  }

  // Mutexes that know their owner.
  CASE("robust mutex of a thread") {
    make_mutex(PTHREAD_MUTEX_ROBUST, PTHREAD_PRIO_NONE);
    pthread_t thread = meanwhile(lock_and_end);
    sem_wait(&semaphore), say_lock(), pthread_mutex_consistent(mutex), pthread_mutex_unlock(mutex);
    pthread_join(thread, NULL), say_lock(), pthread_mutex_unlock(mutex);
  }
  CASE("robust mutex of a process") {
    make_mutex(PTHREAD_MUTEX_ROBUST, PTHREAD_PRIO_NONE);
    if (!fork()) pthread_mutex_lock(mutex), sleep_milliseconds(40), _exit(0);
    sleep_milliseconds(20), say_lock(), pthread_mutex_consistent(mutex), pthread_mutex_unlock(mutex), wait(NULL);
    pid_t child = fork();
    if (!child) for (pthread_mutex_lock(mutex);;) pause();
    sleep_milliseconds(20), kill(child, SIGKILL), say_lock(), waitpid(child, NULL, 0);
  }
  CASE("mutex that inherits priority") {
    make_mutex(PTHREAD_MUTEX_STALLED, PTHREAD_PRIO_INHERIT);
    pthread_t threads[3];
    say_lock();
    for (int place = 0; place < 3; place++) threads[place] = meanwhile(lock_for_a_while), sleep_milliseconds(10);
    say("unlocked %d, ", pthread_mutex_unlock(mutex)), sleep_milliseconds(5);
    struct timespec at;
    clock_gettime(CLOCK_REALTIME, &at);
    say("%d in time, ", pthread_mutex_timedlock(mutex, &at) != ETIMEDOUT), say("%d without waiting, ", pthread_mutex_trylock(mutex) != EBUSY);
    for (int place = 0; place < 3; place++) pthread_join(threads[place], NULL);
    say_lock(), pthread_mutex_unlock(mutex);
  }
  CASE("robust mutex that inherits priority") {
    make_mutex(PTHREAD_MUTEX_ROBUST, PTHREAD_PRIO_INHERIT);
    pthread_t thread = meanwhile(lock_and_end);
    sem_wait(&semaphore), say_lock(), pthread_mutex_consistent(mutex), pthread_mutex_unlock(mutex), pthread_join(thread, NULL);
    say_lock(), pthread_mutex_unlock(mutex);
  }

  // Files.
  CASE("syncs") {
    int file = fileno(tmpfile());
    say("%zd", write(file, "a", 1)), say(" %d %d", fsync(file), fdatasync(file));
    say(", standard output %d", fsync(1)), close(file);
  }

  // Numbers of processes.
  CASE("files in /proc") {
    char path[64];
    pid_t child = fork();
    if (!child) for (;;) pause();
    say_numbers("/proc/self/stat", getpid(), getppid()), say_numbers("/proc/thread-self/status", getpid(), getppid());
    sprintf(path, "/proc/%d/stat", child), say_numbers(path, child, getpid());
    sprintf(path, "/proc/%d/task/%d/status", child, child), say_numbers(path, child, getpid());
    sprintf(path, "/proc/%d/comm", child), say("%d", open(path, O_RDONLY) >= 0), kill(child, SIGKILL), waitpid(child, NULL, 0);
  }
  CASE("signal to all processes") {
    int status;
    signal(SIGURG, end_by_signal);
    pid_t near = fork();
    if (!near) for (;;) pause();
    pid_t far = fork();
    if (!far) for (setsid();;) pause();
    signal(SIGURG, say_child), sleep_milliseconds(20);
    // Without virtual time that would reach the whole machine.
    if (time(NULL) < 1000000000 && getppid() == 9999) kill(-1, SIGURG); else kill(near, SIGURG), kill(far, SIGURG);
    waitpid(near, &status, 0), say("%d, ", WEXITSTATUS(status)), waitpid(far, &status, 0), say("%d", WEXITSTATUS(status));
  }
}

static const char *after(const char *line, const char *key) {
  const char *at = strstr(line, key);
  return at ? at + strlen(key) : "";
}

int main(void) {
  char *line = NULL;
  size_t size = 0;
  while (getline(&line, &size, stdin) > 0) {
    char source[16] = "", node[16] = "", type[16] = "", what[64] = "";
    sscanf(after(line, "\"src\":\""), "%15[^\"]", source);
    sscanf(after(line, "\"dest\":\""), "%15[^\"]", node);
    sscanf(after(line, "\"type\":\""), "%15[^\"]", type);
    sscanf(after(line, "\"what\":\""), "%63[^\"]", what);
    length = 0, found[0] = 0;
    look(what);
    int id = atoi(after(line, "\"msg_id\":"));
    printf("{\"src\":\"%s\",\"dest\":\"%s\",\"body\":{\"type\":\"%s_ok\",\"in_reply_to\":%d,\"found\":\"%s\"}}\n", node, source,
           type, id, found);
    fflush(stdout);
  }
}
