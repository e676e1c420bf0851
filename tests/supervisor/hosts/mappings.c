// Makes random mappings in every way, and prints a hash of their addresses and of the initial ones.
// All are smaller than a huge page, because kernels differ in how they align those.
#define _GNU_SOURCE
#include <assert.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <sys/shm.h>
#include <sys/wait.h>
#include <unistd.h>

enum { SLOTS = 24, WRITABLE = PROT_READ | PROT_WRITE, ANONYMOUS = MAP_PRIVATE | MAP_ANONYMOUS };

int main(int argc, char **argv) {
    char *slots[SLOTS] = {0}, name[] = "XXXXXX";
    size_t lengths[SLOTS];
    unsigned long hash = 0;
    int file = open(argv[0], O_RDONLY);
    printf("%p %p %p %p %lx\n", main, &argc, argv[0], sbrk(0), getauxval(AT_SYSINFO_EHDR));
    for (int step = 0; step < 600; step++) {
        int slot = rand() % SLOTS, kind = rand() % 6;
        size_t length = 1 + rand() % 300000;
        char *address = NULL;
        if (slots[slot] && kind < 3) {
            address = mremap(slots[slot], lengths[slot], length, MREMAP_MAYMOVE);
        } else if (slots[slot]) {
            assert(munmap(slots[slot], lengths[slot]) == 0);
        } else if (kind == 0) {
            address = mmap(NULL, length, PROT_READ | PROT_EXEC, MAP_PRIVATE, file, 0);
        } else if (kind == 1) {
            address = mmap(slots[rand() % SLOTS], length, WRITABLE, ANONYMOUS, -1, 0);
        } else if (kind == 2) {
            // The hint is taken, by a part of the heap that is new.
            address = mmap((char *)sbrk(200000) + 100000, length, WRITABLE, ANONYMOUS, -1, 0);
        } else if (kind == 3) {
            int id = shmget(IPC_PRIVATE, length, 0600);
            void *segment = shmat(id, NULL, 0);
            hash += (unsigned long)segment;
            assert(shmctl(id, IPC_RMID, NULL) == 0 && shmdt(segment) == 0);
        } else if (kind == 4 && vfork() == 0) {
            _exit(mmap(NULL, length, WRITABLE, ANONYMOUS, -1, 0) == MAP_FAILED);
        } else {
            address = mmap(NULL, length, WRITABLE, ANONYMOUS, -1, 0);
        }
        assert(address != MAP_FAILED);
        slots[slot] = address;
        lengths[slot] = length;
        hash = hash * 31 + (unsigned long)address;
    }
#ifdef MAP_32BIT
    hash += (unsigned long)mmap(NULL, 5000, WRITABLE, ANONYMOUS | MAP_32BIT, -1, 0);
    hash += (unsigned long)mmap((void *)(1UL << 40), 5000, WRITABLE, ANONYMOUS | MAP_32BIT, -1, 0);
#endif
    assert(mmap(NULL, 0, WRITABLE, ANONYMOUS, -1, 0) == MAP_FAILED);
    assert(mmap(NULL, -1, WRITABLE, ANONYMOUS, -1, 0) == MAP_FAILED);
    assert(mkstemp(name) >= 0 && unlink(name) == 0);
    printf("%lx %s\n", hash, name);
}
