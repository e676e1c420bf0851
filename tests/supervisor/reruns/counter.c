// Counts until another thread has slept, and prints the count.
// With a file, it changes the mode of that through an fd, which no rerun notices, and prints whether that was new.
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

static volatile int done;
static volatile long rounds;

static void *finish(void *unused) {
    usleep(2000);
    done = 1;
    return unused;
}

int main(int count, char **words) {
    if (count > 1) {
        printf("%d\n", access(words[1], X_OK) != 0);
        return fchmod(open(words[1], O_RDONLY), 0700);
    }
    pthread_t thread;
    pthread_create(&thread, NULL, finish, NULL);
    while (!done) rounds++;
    printf("rounds: %ld\n", rounds);
}
