// A library that appends the executable of each process that loads it to the file $LOADED.
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <unistd.h>

__attribute__((constructor)) static void note(void) {
    int file = open(getenv("LOADED"), O_WRONLY | O_CREAT | O_APPEND, 0666);
    dprintf(file, "%s\n", strrchr((char *)getauxval(AT_EXECFN), '/') + 1);
    close(file);
}
