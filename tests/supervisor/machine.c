// Prints facts about the machine of a node. The argument selects them; see `main`.
#define _GNU_SOURCE
#include <arpa/inet.h>
#ifdef __x86_64__
#include <cpuid.h>
#endif
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <linux/netlink.h>
#include <net/if.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/msg.h>
#include <sys/resource.h>
#include <sys/sem.h>
#include <sys/shm.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/sysinfo.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <sys/utsname.h>
#include <time.h>
#include <unistd.h>

static void print_file(const char *path) {
    char line[4096];
    FILE *file = fopen(path, "r");
    printf("%s:%s\n", path, file ? "" : strerrorname_np(errno));
    while (file && fgets(line, sizeof line, file)) printf("  %s", line);
    if (file) fclose(file);
}

static void print_directory(const char *path) {
    DIR *directory = opendir(path);
    printf("%s:", path);
    for (struct dirent *entry; (entry = readdir(directory));) printf(" %s", entry->d_name);
    puts("");
    closedir(directory);
}

static void process(void) {
    cpu_set_t cpus;
    sigset_t blocked;
    struct sigaction action;
    print_directory("/proc/self/fd");
    sched_getaffinity(0, sizeof cpus, &cpus);
    printf("CPUs: %d of %ld, on %d\n", CPU_COUNT(&cpus), sysconf(_SC_NPROCESSORS_ONLN), sched_getcpu());
    printf("umask: %03o, open files: %ld, nice: %d\n", umask(022), sysconf(_SC_OPEN_MAX), getpriority(PRIO_PROCESS, 0));
    sigprocmask(SIG_BLOCK, NULL, &blocked);
    printf("ignored or blocked signals:");
    for (int signal = 1; signal < 32; signal++)
        if (!sigaction(signal, NULL, &action) && (action.sa_handler == SIG_IGN || sigismember(&blocked, signal)))
            printf(" %d", signal);
    puts("");
    print_file("/proc/self/limits");
}

static void system_facts(void) {
    struct utsname name;
    struct sysinfo info;
    uname(&name);
    sysinfo(&info);
    printf("uname: %s %s %s %s %s\n", name.sysname, name.nodename, name.release, name.version, name.machine);
    printf("sysinfo: %lu of %lu bytes free, up %ld s\n", info.freeram, info.totalram, info.uptime);
    const char *paths[] = {
        "/etc/hostname", "/etc/machine-id", "/proc/loadavg", "/proc/meminfo", "/proc/self/cgroup",
        "/proc/self/mountinfo", "/proc/self/statm", "/proc/sys/kernel/random/boot_id", "/proc/sys/net/core/somaxconn",
        "/proc/version", "/sys/devices/system/cpu/online", "/sys/fs/cgroup/cpu.max", "/sys/fs/cgroup/memory.max",
    };
    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++) print_file(paths[i]);
    for (int i = 0; i < 2; i++) {
        int queue = msgget(IPC_PRIVATE, 0600), set = semget(IPC_PRIVATE, 1, 0600);
        printf("System V ids: %d %d %d\n", queue, set, shmget(IPC_PRIVATE, 4096, 0600));
    }
}

static void files(void) {
    struct statfs disk;
    struct stat file;
    statfs(".", &disk);
    printf("statfs: type %lx, %lu of %lu blocks of %ld bytes free\n", disk.f_type, disk.f_bavail, disk.f_blocks,
           disk.f_bsize);
    for (const char *letter = "qbzamc"; *letter; letter++) close(creat((char[]){*letter, 0}, 0666));
    print_directory(".");
    stat("q", &file);
    printf("new file: mode %o, device %lx, inode %lu\n", file.st_mode, file.st_dev, file.st_ino);
    int sparse = open("q", O_WRONLY);
    pwrite(sparse, (char[65536]){1}, 65536, 1 << 20);
    fstat(sparse, &file);
    printf("blocks of a hole, a byte and zeros: %ld\n", file.st_blocks);
}

static const char *address_of(struct sockaddr *address) { return inet_ntoa(((struct sockaddr_in *)address)->sin_addr); }

static void network(void) {
    struct ifaddrs *list = NULL;
    getifaddrs(&list);
    for (; list; list = list->ifa_next)
        if (list->ifa_addr && list->ifa_addr->sa_family == AF_INET)
            printf("getifaddrs: %s %s, flags %x\n", list->ifa_name, address_of(list->ifa_addr), list->ifa_flags);
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    struct ifreq requests[8];
    struct ifconf table = {sizeof requests, {.ifcu_req = requests}};
    ioctl(listener, SIOCGIFCONF, &table);
    for (size_t i = 0; i < table.ifc_len / sizeof *requests; i++) {
        struct ifreq *request = requests + i;
        printf("ioctl: %s %s", request->ifr_name, address_of(&request->ifr_addr));
        ioctl(listener, SIOCGIFMTU, request);
        printf(", index %u, MTU %d\n", if_nametoindex(request->ifr_name), request->ifr_mtu);
    }
    print_directory("/sys/class/net");
    struct sockaddr_in address = {AF_INET, htons(0x115C)};
    bind(listener, (void *)&address, sizeof address);
    listen(listener, 1);
    print_file("/proc/net/tcp");
    int local = socket(AF_UNIX, SOCK_STREAM, 0);
    bind(local, &(struct sockaddr){AF_UNIX}, sizeof(sa_family_t));
    print_file("/proc/net/unix");
    print_file("/proc/net/sockstat");
    printf("sock_diag opens: %d\n", socket(AF_NETLINK, SOCK_RAW, NETLINK_SOCK_DIAG) >= 0);
}

static void sleep_without_cpu_time(void) {
    // SIGPROF would end the process.
    setitimer(ITIMER_PROF, &(struct itimerval){.it_value = {1}}, NULL);
    clock_t before = clock();
    sleep(3);
    printf("CPU seconds of a sleep: %ld\n", (clock() - before) / CLOCKS_PER_SEC);
}

static void print_age(const char *path) {
    struct stat file;
    struct timespec now;
    if (stat(path, &file)) return perror(path);
    clock_gettime(CLOCK_REALTIME, &now);
    double age = now.tv_sec - file.st_mtim.tv_sec + (now.tv_nsec - file.st_mtim.tv_nsec) / 1e9;
    printf("age: %.0f s\n", age);
}

static void wait_for_a_change_of_date(const char *path) {
    int timer = timerfd_create(CLOCK_REALTIME, 0);
    struct itimerspec tomorrow = {.it_value = {time(NULL) + 86400}};
    timerfd_settime(timer, TFD_TIMER_ABSTIME | TFD_TIMER_CANCEL_ON_SET, &tomorrow, NULL);
    const char *outcome = read(timer, &(long){0}, sizeof(long)) < 0 ? strerrorname_np(errno) : "expired";
    dprintf(creat(path, 0666), "%s\n", outcome);
    pause();
}

int main(int count, char **arguments) {
    const char *command = arguments[1], *path = arguments[count - 1];
    if (!strcmp(command, "facts")) {
        if (chdir(path)) return 1;
        process(), system_facts(), files(), network(), sleep_without_cpu_time();
    }
    if (!strcmp(command, "write")) dprintf(open(path, O_CREAT | O_WRONLY | O_APPEND, 0666), "x");
    if (!strcmp(command, "age")) print_age(path);
    if (!strcmp(command, "timerfd")) wait_for_a_change_of_date(path);
    if (!strcmp(command, "unknown"))
        for (int i = 0; i < 3; i++) puts(syscall(999) < 0 ? strerrorname_np(errno) : "known");
#ifdef __x86_64__
    if (!strcmp(command, "rdrand")) {
        unsigned eax, ebx, ecx, edx;
        __cpuid(1, eax, ebx, ecx, edx);
        printf("RDRAND: %d\n", !!(ecx & bit_RDRND));
    }
#endif
}
