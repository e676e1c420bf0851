// Changes its uids and gids at random, starting as root, and prints each result.
#define _GNU_SOURCE
#include <errno.h>
#include <grp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

static int change(void) {
    gid_t ids[3];
    for (int index = 0; index < 3; index++) ids[index] = rand() % 4 - 1;
    switch (rand() % 7) {
        case 0: return setuid(ids[0]);
        case 1: return setgid(ids[0]);
        case 2: return setreuid(ids[0], ids[1]);
        case 3: return setregid(ids[0], ids[1]);
        case 4: return setresuid(ids[0], ids[1], ids[2]);
        case 5: return setresgid(ids[0], ids[1], ids[2]);
        default: return setgroups(ids[0] + 1, (gid_t[]){7, 8, 9});
    }
}

int main(void) {
    setgroups(0, NULL);
    for (int seed = 1; seed < 60; seed++) {
        if (fork()) {
            wait(NULL);
            continue;
        }
        srand(seed);
        for (int step = 0; step < 10; step++) {
            unsigned ids[6];
            printf("%d %d", change() ? errno : 0, seed);
            getresuid(ids, ids + 1, ids + 2);
            getresgid(ids + 3, ids + 4, ids + 5);
            for (int index = 0; index < 6; index++) printf(" %u", ids[index]);
            printf(" %d\n", getgroups(0, NULL));
        }
        break;
    }
}
