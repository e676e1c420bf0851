// Makes itself undumpable, as gpg-agent and ssh-agent do, and then starts processes in both ways.
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

int main(void) {
    setbuf(stdout, NULL);
    if (prctl(PR_SET_DUMPABLE, 0)) return 1;
    pid_t child = fork();
    if (child == 0) {
        sigset_t blocked;
        sigprocmask(SIG_BLOCK, NULL, &blocked);
        printf("forked, SIGTERM blocked: %d\n", sigismember(&blocked, SIGTERM));
        return 0;
    }
    if (wait(NULL) != child) return 2;
    if (posix_spawnp(&child, "echo", NULL, NULL, (char *[]){"echo", "spawned", NULL}, NULL)) return 3;
    return wait(NULL) != child;
}
