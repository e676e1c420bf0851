// With a number, sleeps that many times beside threads in poll and processes in sigsuspend.
// With a command, runs it, and prints how often it and its descendants have blocked.
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

enum { IDLE_TASKS = 40 };

static void *poll_forever(void *unused) {
    int ends[2];
    pipe(ends);
    poll((struct pollfd[]){{ends[0], POLLIN}, {ends[0], POLLPRI}}, 2, -1);
    return unused;
}

static int sleep_beside_idle_tasks(int sleeps) {
    sigset_t no_signals;
    sigemptyset(&no_signals);
    pthread_t thread;
    pid_t children[IDLE_TASKS];
    for (int i = 0; i < IDLE_TASKS; i++)
        if (!(children[i] = fork())) _exit(sigsuspend(&no_signals));
    for (int i = 0; i < IDLE_TASKS; i++) pthread_create(&thread, NULL, poll_forever, NULL);
    while (sleeps--) usleep(5000);
    // The kernel adds the counts of a child to those of its parent in `wait`.
    for (int i = 0; i < IDLE_TASKS; i++) kill(children[i], SIGKILL), waitpid(children[i], NULL, 0);
    return 0;
}

int main(int count, char **arguments) {
    if (count == 2) return sleep_beside_idle_tasks(atoi(arguments[1]));
    if (!fork()) _exit(execv(arguments[1], arguments + 1));
    int status;
    struct rusage usage;
    wait3(&status, 0, &usage);
    printf("%ld\n", usage.ru_nvcsw);
    return status != 0;
}
