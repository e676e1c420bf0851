// Lets timers end blocking syscalls, and starts children, often enough for interrupts to hit each stage of that.
// Usage: interrupts ROUNDS
#include <assert.h>
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

static volatile int alarms;

static void on_alarm(int number) { alarms++; }

static void set_timer(void) { setitimer(ITIMER_REAL, &(struct itimerval){.it_value = {0, 100000}}, NULL); }

int main(int argc, char **argv) {
    int ends[2], child = 0;
    char byte;
    sigset_t none;
    sigemptyset(&none);
    assert(pipe(ends) == 0);
    sigaction(SIGALRM, &(struct sigaction){.sa_handler = on_alarm}, NULL);
    for (int round = 0; round < atoi(argv[1]); round++) {
        set_timer();
        assert(read(ends[0], &byte, 1) == -1 && errno == EINTR);
        set_timer();
        assert(poll(NULL, 0, -1) == -1 && errno == EINTR);
        set_timer();
        assert(sigsuspend(&none) == -1 && errno == EINTR);
        raise(SIGALRM);
        child = fork();
        if (child == 0) _exit(0);
        assert(wait(NULL) == child);
    }
    printf("%d alarms, last child %d\n", alarms, child);
}
