// The main thread exits first. One thread joins it, and then blocks on a pipe until another thread writes.
#include <pthread.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <unistd.h>

static pthread_t main_thread;
static int pipe_fds[2];

static void *writer(void *unused) {
    sleep(1);
    if (write(pipe_fds[1], "x", 1) != 1) perror("write");
    return unused;
}

static void *reader(void *raw_exit) {
    char byte = '?';
    if (pthread_join(main_thread, NULL) == 0) puts("joined");
    if (read(pipe_fds[0], &byte, 1) == 1) printf("read %c\n", byte);
    fflush(stdout);
    sleep(1);
    // With an argument, the last thread calls exit instead of exit_group, as with musl.
    if (raw_exit) syscall(SYS_exit, 0);
    return NULL;
}

int main(int argc, char **argv) {
    pthread_t threads[2];
    main_thread = pthread_self();
    if (pipe(pipe_fds) != 0) return 1;
    pthread_create(&threads[0], NULL, reader, argc > 1 ? argv : NULL);
    pthread_create(&threads[1], NULL, writer, NULL);
    pthread_exit(NULL);
}
