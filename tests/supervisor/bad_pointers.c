// Passes bad pointers to the syscalls that the supervisor emulates, and prints the outcomes. The
// output must be the same natively and under the supervisor.
//
// The columns are: null, unmapped, PROT_NONE, a kernel address, four bytes before a PROT_NONE page,
// and, for results only, a read-only page. The syscalls that set the clock are left out, because a
// native run must not reach them.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/capability.h>
#include <linux/futex.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/sem.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

#define PAGE getpagesize()
enum { INPUTS = 5, OUTPUTS = 6 };
static char *pages, *pointers[OUTPUTS];

static void print_outcome(long result) { printf(" %s", result < 0 ? strerrorname_np(errno) : "ok"); }

// Evaluates an expression with `bad` as each pointer from the index `first` on.
#define TRY(name, first, count, expression)           \
  do {                                                \
    printf("%s:", name);                              \
    for (int index = first; index < count; index++) { \
      void *bad = pointers[index];                    \
      memset(pages, 0, PAGE);                         \
      print_outcome(expression);                      \
    }                                                 \
    puts("");                                         \
  } while (0)
#define IN(name, number, ...) TRY(name, 0, INPUTS, syscall(SYS_##number, __VA_ARGS__))
#define OUT(name, number, ...) TRY(name, 0, OUTPUTS, syscall(SYS_##number, __VA_ARGS__))
// A null timeout would block forever.
#define TIMEOUT(name, number, ...) TRY(name, 1, INPUTS, syscall(SYS_##number, __VA_ARGS__))

// Prints the outcome of one expression.
#define ONCE(name, expression) TRY(name, 0, 1, ((void)bad, expression))
// The last bytes before the PROT_NONE page.
#define LAST(bytes) (pages + PAGE - (bytes))

static char buffer[256];
static struct timespec millisecond = {0, 1000000};

static void ignore(int signal) { (void)signal; }

static long interrupted_sleep(void *remaining) {
  // The timer repeats, in case it first fires before the sleep.
  setitimer(ITIMER_REAL, &(struct itimerval){{0, 2000}, {0, 2000}}, NULL);
  long result = syscall(SYS_nanosleep, &(struct timespec){30, 0}, remaining);
  setitimer(ITIMER_REAL, &(struct itimerval){0}, NULL);
  return result;
}

static void clocks(void) {
  OUT("clock_gettime", clock_gettime, CLOCK_MONOTONIC, bad);
  OUT("gettimeofday tv", gettimeofday, bad, NULL);
  OUT("gettimeofday tz", gettimeofday, NULL, bad);
  struct timezone by_syscall = {1, 1}, by_vdso = {2, 2};
  syscall(SYS_gettimeofday, NULL, &by_syscall), gettimeofday(&(struct timeval){0}, &by_vdso);
  printf("the vDSO has the same time zone: %d\n", !memcmp(&by_syscall, &by_vdso, sizeof by_vdso));
#ifdef __x86_64__
  OUT("time", time, bad);
#endif
  OUT("times", times, bad);
  OUT("getrusage", getrusage, RUSAGE_SELF, bad);
  OUT("sysinfo", sysinfo, bad);
  IN("nanosleep req", nanosleep, bad, NULL);
  OUT("nanosleep rem, not interrupted", nanosleep, &millisecond, bad);
  signal(SIGALRM, ignore);
  TRY("nanosleep rem", 0, OUTPUTS, interrupted_sleep(bad));
  IN("clock_nanosleep", clock_nanosleep, CLOCK_MONOTONIC, 0, bad, NULL);
}

static void timers(void) {
  int timer, fd = syscall(SYS_timerfd_create, CLOCK_MONOTONIC, 0);
  struct itimerspec off = {0};
  IN("setitimer new", setitimer, ITIMER_REAL, bad, NULL);
  OUT("setitimer old", setitimer, ITIMER_REAL, &off, bad);
  OUT("getitimer", getitimer, ITIMER_REAL, bad);
  OUT("timer_create id", timer_create, CLOCK_MONOTONIC, NULL, bad);
  IN("timer_create event", timer_create, CLOCK_MONOTONIC, bad, &timer);
  IN("timer_settime new", timer_settime, timer, 0, bad, NULL);
  OUT("timer_settime old", timer_settime, timer, 0, &off, bad);
  OUT("timer_gettime", timer_gettime, timer, bad);
  IN("timerfd_settime new", timerfd_settime, fd, 0, bad, NULL);
  OUT("timerfd_settime old", timerfd_settime, fd, 0, &off, bad);
  OUT("timerfd_gettime", timerfd_gettime, fd, bad);
}

static void *exit_with_tid_address(void *address) {
  syscall(SYS_set_tid_address, address);
  return (void *)syscall(SYS_exit, 0);
}

// The kernel ignores the fault, and the process continues.
static long exit_thread(void *address) {
  pthread_t thread;
  return pthread_create(&thread, NULL, exit_with_tid_address, address) ? -1 : usleep(2000);
}

static void futexes(void) {
  int word = 0;
  IN("futex wait", futex, bad, FUTEX_WAIT_PRIVATE, 1, NULL);
  TIMEOUT("futex wait timeout", futex, &word, FUTEX_WAIT_PRIVATE, 1, bad);
  TIMEOUT("futex wait_bitset timeout", futex, &word, FUTEX_WAIT_BITSET_PRIVATE, 1, bad, NULL, -1);
  IN("futex wake private", futex, bad, FUTEX_WAKE_PRIVATE, 1);
  IN("futex wake shared", futex, bad, FUTEX_WAKE, 1);
  IN("futex cmp_requeue", futex, bad, FUTEX_CMP_REQUEUE_PRIVATE, 1, 1L, &word, 0);
  IN("futex requeue shared", futex, &word, FUTEX_REQUEUE, 1, 1L, bad);
  OUT("futex wake_op", futex, &word, FUTEX_WAKE_OP_PRIVATE, 1, 1L, bad, 0);
  OUT("futex lock_pi", futex, bad, FUTEX_LOCK_PI_PRIVATE, 0, NULL);
  TRY("futex unlock_pi", 0, 4, syscall(SYS_futex, bad, FUTEX_UNLOCK_PI_PRIVATE));
  TRY("set_tid_address", 0, 4, exit_thread(bad));
}

static long read_pipe(long number, void *pointer) {
  int ends[2];
  if (pipe(ends) || write(ends[1], "12345678", 8) < 0) return 0;
  long result = syscall(number, ends[0], pointer, number == SYS_read ? 8L : 1L);
  return close(ends[0]), close(ends[1]), result;
}

static void polling(void) {
  int empty[2], epoll = epoll_create1(0), idle_epoll = epoll_create1(0);
  if (pipe(empty)) return;
  epoll_ctl(epoll, EPOLL_CTL_ADD, empty[1], &(struct epoll_event){EPOLLOUT, {0}});
  TRY("read", 0, OUTPUTS, read_pipe(SYS_read, bad));
  TRY("readv", 0, INPUTS, read_pipe(SYS_readv, bad));
  TRY("read of an empty pipe", 3, 4, syscall(SYS_read, empty[0], bad, 8L));
  IN("readv of an empty pipe", readv, empty[0], bad, 1L);
#ifdef __x86_64__
  OUT("poll one", poll, bad, 1L, 1);
#endif
  // Only `revents` is in the writable page.
  char *two = mmap(NULL, 2 * PAGE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  memcpy(two + PAGE - 4, &(struct pollfd){empty[0], POLLIN, 0}, sizeof(struct pollfd));
  mprotect(two, PAGE, PROT_READ);
#ifdef __x86_64__
  ONCE("poll with a read-only fd field", syscall(SYS_poll, two + PAGE - 4, 1L, 1));
  OUT("poll two", poll, bad, 2L, 1);
#endif
  OUT("ppoll fds", ppoll, bad, 1L, &(struct timespec){0, 1000}, NULL, 8L);
  TIMEOUT("ppoll timeout", ppoll, NULL, 0L, bad, NULL, 8L);
  IN("ppoll sigmask", ppoll, NULL, 0L, &(struct timespec){0, 1000}, bad, 8L);
#ifdef __x86_64__
  OUT("select set", select, 8, bad, NULL, NULL, &(struct timeval){0, 1000});
  TRY("select timeout", 1, OUTPUTS, syscall(SYS_select, 0, NULL, NULL, NULL, bad));
#endif
  TRY("pselect6 timeout", 1, OUTPUTS, syscall(SYS_pselect6, 0, NULL, NULL, NULL, bad, NULL));
  IN("pselect6 sigmask", pselect6, 0, NULL, NULL, NULL, &(struct timespec){0, 1000}, bad);
#ifdef __x86_64__
  OUT("epoll_wait", epoll_wait, epoll, bad, 1, 1);
  OUT("epoll_wait without events", epoll_wait, idle_epoll, bad, 1, 1);
#endif
  IN("epoll_pwait sigmask", epoll_pwait, idle_epoll, buffer, 1, 1, bad, 8L);
}

static pid_t child;

static pid_t start_child(void) {
  if (!(child = fork())) _exit(0);
  return child;
}

static void processes(void) {
  OUT("wait4 status", wait4, start_child(), bad, 0, NULL);
  ONCE("kill of that child", kill(child, 0));
  OUT("wait4 rusage", wait4, start_child(), NULL, 0, bad);
  OUT("waitid info", waitid, P_PID, start_child(), bad, WEXITED, NULL);
  ONCE("waitid info of 32 bytes", syscall(SYS_waitid, P_PID, start_child(), LAST(32), WEXITED, NULL));
  OUT("waitid rusage", waitid, P_PID, start_child(), buffer, WEXITED, bad);
  OUT("waitid rusage without info", waitid, P_PID, start_child(), NULL, WEXITED, bad);
  IN("capget header", capget, bad, buffer);
  OUT("capget data", capget, &(struct __user_cap_header_struct){_LINUX_CAPABILITY_VERSION_3, getpid()}, bad);
  OUT("prlimit64", prlimit64, getpid(), RLIMIT_NOFILE, NULL, bad);
  OUT("sched_getparam", sched_getparam, getpid(), bad);
}

static void signals_and_ipc(void) {
  sigset_t set;
  sigemptyset(&set), sigaddset(&set, SIGUSR1), sigprocmask(SIG_BLOCK, &set, NULL);
  IN("rt_sigtimedwait set", rt_sigtimedwait, bad, NULL, &millisecond, 8L);
  TIMEOUT("rt_sigtimedwait timeout", rt_sigtimedwait, &set, NULL, bad, 8L);
  TRY("rt_sigtimedwait info", 0, OUTPUTS, (raise(SIGUSR1), syscall(SYS_rt_sigtimedwait, &set, bad, NULL, 8L)));
  IN("rt_sigqueueinfo", rt_sigqueueinfo, getpid(), SIGUSR1, bad);
  IN("rt_tgsigqueueinfo", rt_tgsigqueueinfo, getpid(), gettid(), SIGUSR1, bad);
  IN("pidfd_send_signal", pidfd_send_signal, syscall(SYS_pidfd_open, getpid(), 0), SIGUSR1, bad, 0);
  IN("signalfd4", signalfd4, -1, bad, 8L, 0);
  int semaphores = semget(IPC_PRIVATE, 1, 0600);
  IN("semop", semop, semaphores, bad, 1L);
  ONCE("semop of too many", syscall(SYS_semop, semaphores, NULL, 1L << 30));
  ONCE("semop count above 32 bits", syscall(SYS_semop, semaphores, LAST(6), 1L << 32 | 1));
  IN("semtimedop timeout", semtimedop, semaphores, &(struct sembuf){0, 1, 0}, 1L, bad);
  semctl(semaphores, 0, IPC_RMID);
  IN("mq_timedsend timeout", mq_timedsend, -1, buffer, 1L, 0, bad);
  IN("mq_timedreceive timeout", mq_timedreceive, -1, buffer, 1L, NULL, bad);
}

static void files(void) {
  int urandom = open("/dev/urandom", O_RDONLY);
  OUT("getrandom", getrandom, bad, 16L, 0);
  TRY("getrandom of nothing", 0, 3, syscall(SYS_getrandom, bad, 0L, 0));
  OUT("read of /dev/urandom", read, urandom, bad, 16L);
#ifdef __x86_64__
  IN("open", open, bad, O_RDONLY);
#endif
  IN("openat", openat, AT_FDCWD, bad, O_RDONLY);
#ifdef __x86_64__
  IN("stat path", stat, bad, buffer);
#endif
  OUT("newfstatat result", newfstatat, AT_FDCWD, "/proc/self/stat", bad, 0);
  OUT("getdents64", getdents64, open("/proc", O_RDONLY | O_DIRECTORY), bad, 256L);
}

// The address of the socket that was bound last.
static struct sockaddr_in address;

static int bound_socket(int type) {
  int fd = socket(AF_INET, type, 0);
  address = (struct sockaddr_in){.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
  bind(fd, (struct sockaddr *)&address, sizeof address);
  getsockname(fd, (struct sockaddr *)&address, &(socklen_t){sizeof address});
  return fd;
}

static int connect_to_address(void) {
  int fd = socket(AF_INET, SOCK_STREAM, 0);
  connect(fd, (struct sockaddr *)&address, sizeof address);
  return fd;
}

static int port_of(int (*get_name)(int, struct sockaddr *, socklen_t *), int fd) {
  struct sockaddr_in name = {0};
  get_name(fd, (struct sockaddr *)&name, &(socklen_t){sizeof name});
  return name.sin_port;
}

static void tcp(void) {
  int listener = bound_socket(SOCK_STREAM), unbound = socket(AF_INET, SOCK_STREAM, 0);
  listen(listener, 16);
  IN("bind", bind, unbound, bad, 16);
  IN("connect", connect, unbound, bad, 16);
  OUT("getsockname address", getsockname, listener, bad, &(socklen_t){16});
  OUT("getsockname length", getsockname, listener, buffer, bad);
  IN("setsockopt", setsockopt, unbound, SOL_SOCKET, SO_LINGER, bad, 8);
  ONCE("setsockopt with excess length", setsockopt(unbound, SOL_SOCKET, SO_KEEPALIVE, LAST(4), 64));
  OUT("getsockopt value", getsockopt, unbound, SOL_SOCKET, SO_TYPE, bad, &(socklen_t){4});
  OUT("getsockopt length", getsockopt, unbound, SOL_SOCKET, SO_TYPE, buffer, bad);
  TRY("accept address", 0, OUTPUTS, (connect_to_address(), syscall(SYS_accept, listener, bad, &(socklen_t){16})));
  TRY("accept4 length", 0, OUTPUTS, (connect_to_address(), syscall(SYS_accept4, listener, buffer, bad, 0)));
  int client = connect_to_address(), server = accept(listener, NULL, NULL);
  printf("the next accept has the right peer: %d\n", port_of(getpeername, server) == port_of(getsockname, client));
  OUT("getpeername address", getpeername, client, bad, &(socklen_t){16});
  OUT("getpeername length", getpeername, client, buffer, bad);
  IN("recvmsg of an empty stream", recvmsg, client, bad, 0);
  IN("TCP sendto address", sendto, client, buffer, 1L, 0, bad, 16);
}

static int receiver, sender;

// Sends a datagram to `receiver`, and returns that.
static int with_datagram(void) {
  sendto(sender, "12345678", 8, 0, (struct sockaddr *)&address, sizeof address);
  return receiver;
}

#define IOVEC(base) (&(struct iovec){base, 8})
#define MESSAGE(name, iovec) (&(struct msghdr){name, 16, iovec, 1, NULL, 0, 0})

static void udp(void) {
  sender = bound_socket(SOCK_DGRAM), receiver = bound_socket(SOCK_DGRAM);
  OUT("recvfrom buffer", recvfrom, with_datagram(), bad, 8L, 0, NULL, NULL);
  OUT("recvfrom address", recvfrom, with_datagram(), buffer, 8L, 0, bad, &(socklen_t){16});
  OUT("recvfrom length", recvfrom, with_datagram(), buffer, 8L, 0, buffer, bad);
  OUT("recvmsg name", recvmsg, with_datagram(), MESSAGE(bad, IOVEC(buffer)), 0);
  OUT("recvmsg buffer", recvmsg, with_datagram(), MESSAGE(NULL, IOVEC(bad)), 0);
  IN("recvmsg iovec", recvmsg, with_datagram(), MESSAGE(NULL, bad), 0);
  OUT("recvmsg header", recvmsg, with_datagram(), bad, 0);
  OUT("recvmmsg header", recvmmsg, with_datagram(), bad, 1, 0, NULL);
  IN("recvmmsg timeout", recvmmsg, with_datagram(), &(struct mmsghdr){*MESSAGE(NULL, IOVEC(buffer)), 0}, 1, 0, bad);
  static struct iovec many[1025];
  struct msghdr negative_name = {&address, -1, IOVEC(buffer), 1, NULL, 0, 0};
  ONCE("recv beyond user space", syscall(SYS_recvfrom, with_datagram(), 0x4141414141414141, 8L, 0, NULL, NULL));
  ONCE("read of nothing", read(with_datagram(), buffer, 0));
  ONCE("readv of nothing", readv(with_datagram(), many, 2));
  ONCE("readv of too many", readv(with_datagram(), many, 1025));
  ONCE("recvmsg of too many", recvmsg(with_datagram(), &(struct msghdr){.msg_iov = many, .msg_iovlen = 1025}, 0));
  ONCE("recvmsg negative name length", recvmsg(with_datagram(), &negative_name, 0));
  int left = 0, with_sender = 0;
  usleep(20000);
  for (struct sockaddr_in from = {0};
       recvfrom(receiver, buffer, 8, MSG_DONTWAIT, (struct sockaddr *)&from, &(socklen_t){sizeof from}) >= 0;
       from.sin_port = 0) {
    left++, with_sender += from.sin_port == port_of(getsockname, sender);
  }
  printf("datagrams that were not consumed: %d, with their sender: %d\n", left, with_sender);
  ONCE("sendmsg negative name length", sendmsg(sender, &negative_name, 0));
  ONCE("sendmmsg count above 32 bits", syscall(SYS_sendmmsg, sender, NULL, 1L << 32, 0));
  IN("sendto buffer", sendto, sender, bad, 8L, 0, &address, 16);
  TRY("sendto address", 1, INPUTS, syscall(SYS_sendto, sender, buffer, 8L, 0, bad, 16));
  IN("sendmsg header", sendmsg, sender, bad, 0);
  TRY("sendmsg name", 1, INPUTS, syscall(SYS_sendmsg, sender, MESSAGE(bad, IOVEC(buffer)), 0));
  IN("sendmsg iovec", sendmsg, sender, MESSAGE(&address, bad), 0);
  IN("sendmsg buffer", sendmsg, sender, MESSAGE(&address, IOVEC(bad)), 0);
  IN("sendmsg control", sendmsg, sender, &(struct msghdr){&address, 16, IOVEC(buffer), 1, bad, 32, 0}, 0);
  IN("sendmmsg", sendmmsg, sender, bad, 1, 0);
}

int main(void) {
  pages = mmap(NULL, 3 * PAGE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  mprotect(pages + PAGE, PAGE, PROT_NONE);
  mprotect(pages + 2 * PAGE, PAGE, PROT_READ);
  char *all[] = {NULL, (char *)64, pages + PAGE, (char *)-8192L, pages + PAGE - 4, pages + 2 * PAGE};
  memcpy(pointers, all, sizeof all);
  clocks(), timers(), futexes(), polling(), processes(), signals_and_ipc(), files(), tcp(), udp();
}
