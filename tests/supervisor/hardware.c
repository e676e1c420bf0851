// Shows what depends on the host's CPU and page size, for `.ci/arm64-cases`. Usage: program features | msync FILE
#include <assert.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <unistd.h>

static void features(void) {
    unsigned long entry[2];
    int fd = open("/proc/self/auxv", O_RDONLY), seen = 0;
    while (read(fd, entry, sizeof entry) == sizeof entry) {
        if (entry[0] != AT_HWCAP && entry[0] != AT_HWCAP2) continue;
        seen++;
#ifdef __aarch64__
        unsigned long hidden = entry[0] == AT_HWCAP ? HWCAP_PACA | HWCAP_PACG | HWCAP_CPUID : HWCAP2_RNG | HWCAP2_MTE;
        assert(entry[1] == getauxval(entry[0]) && (entry[1] & hidden) == 0);
#endif
    }
    assert(seen == 2 && prctl(PR_SET_TAGGED_ADDR_CTRL, PR_TAGGED_ADDR_ENABLE, 0, 0, 0) == -1);
    puts("hidden");
}

// Overwrites the last byte of a page with `n`, and syncs only the first.
static void sync_page(const char *path) {
    int fd = open(path, O_CREAT | O_RDWR, 0644), page = getpagesize();
    assert(pwrite(fd, "o", 1, page - 1) == 1);
    sync();
    assert(pwrite(fd, "n", 1, page - 1) == 1);
    assert(msync(mmap(NULL, page, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0), 1, MS_SYNC) == 0);
}

int main(int count, char **arguments) {
    if (count == 2) features();
    else sync_page(arguments[2]);
}
