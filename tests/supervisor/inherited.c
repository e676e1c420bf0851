// Prints what this process has inherited. With an argument, it writes that to a file, and waits.
#define _GNU_SOURCE
#include <fcntl.h>
#include <linux/capability.h>
#include <signal.h>
#include <stdio.h>
#include <sys/personality.h>
#include <sys/syscall.h>
#include <unistd.h>

int main(int count, char **arguments) {
  if (count > 1 && !freopen(arguments[1], "w", stdout)) return 1;
  for (int number = 1; number < NSIG; number++) {
    struct sigaction action;
    if (!sigaction(number, NULL, &action) && (action.sa_handler || action.sa_flags)) printf("signal %d\n", number);
  }
  for (int fd = 0; fd < 100; fd++)
    if (fcntl(fd, F_GETFD) >= 0) printf("fd %d\n", fd);
  struct __user_cap_data_struct sets[2];
  if (syscall(SYS_capget, &(struct __user_cap_header_struct){_LINUX_CAPABILITY_VERSION_3, 0}, sets)) return 1;
  printf("capabilities %x, personality %x, leader %d\n", sets[0].permitted, personality(-1), getpgrp() == getpid());
  for (char **variable = environ; *variable; variable++) puts(*variable);
  fflush(stdout);
  if (count > 1) pause();
}
