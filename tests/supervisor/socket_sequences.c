// Makes a random sequence of socket calls for each seed, and prints one line per seed: `SEED: CALL=RESULT; …`. The
// output must be the same natively and under the supervisor.
//
//   program [--native] FIRST COUNT
//
// `--native` enters a network namespace with loopback only. Without it, the program must run under the supervisor.
//
// Descriptors are named a to h, fixed ports P0 to P3, and ephemeral ports E0, E1, … in order of appearance. Calls of a
// child process begin with `child.`. A result steers later calls only after it is printed, so the first difference in
// a line is the cause of the others. Every TCP socket has TCP_NODELAY.
//
// No call waits: EINTR means that one blocked although it should not have. Timers, full buffers, full accept queues and
// the choice among the members of a SO_REUSEPORT group are deliberately left out.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <net/if.h>
#include <netinet/tcp.h>
#include <netinet/udp.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <linux/errqueue.h>
#include <linux/rtnetlink.h>

#define COUNT(array) ((int)(sizeof(array) / sizeof *(array)))
#define ONE_OF(...) ({ const int values_[] = {__VA_ARGS__}; values_[below(COUNT(values_))]; })
#define REQUIRE(condition) ({ if (!(condition)) { perror(#condition); _exit(1); } })

enum {
    SLOTS = 8,
    MAX_LINE = 1 << 14,
    MAX_DATA = 70000,
    MAX_SOCKETS = 128, MAX_EPHEMERAL_PORTS = 128,
    EXTENDED_ERROR_SIZE = sizeof(struct sock_extended_err),
    // Each run has its own fixed ports, below the ephemeral range, so that it meets no TIME_WAIT of an earlier run.
    FIRST_PORT = 10000,
    PORTS_PER_RUN = 4,
    RUNS_PER_NETWORK = 2000,
    // Longer than FIN_WAIT2 and TIME_WAIT together.
    LEFTOVER_SECONDS = 200,
    // Far below the shortest retransmission timeout.
    MAX_NATIVE_RUN_MS = 100,
    MAX_NATIVE_RUNS = 50,
};

typedef union {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
} Name;

typedef struct {
    Name name;
    socklen_t length;
} Address;

typedef struct {
    int bit;
    const char *name;
} Flag;

// What a run shares with its child process.
static struct Run {
    uint64_t random;
    int type, first_port, calls, bytes_sent, length;
    enum { ONLY_V4, ONLY_V6, DUAL_STACK } families;
    // Without traffic, any number of sockets may have SO_REUSEPORT.
    bool has_traffic, may_fork, may_send_urgent, collects_errors, has_reused_port, has_large_datagram;
    int ephemeral_ports[MAX_EPHEMERAL_PORTS], ephemeral_count;
    // What each socket has been used for.
    enum Role { UNUSED, CLIENT, LISTENER, ACCEPTED } roles[MAX_SOCKETS];
    int socket_count;
    char line[MAX_LINE];
} *run;

static struct Slot {
    bool open, listens, watched;
    int fd, family, socket;
} slots[SLOTS];

static bool native, in_child;
static int epoll_fd, child_pipe;
static pid_t child;
static volatile sig_atomic_t broken_pipes;
static char sent[MAX_DATA + 26], received[MAX_DATA];

// Random choices (SplitMix64)

static int below(int bound) {
    uint64_t bits = run->random += 0x9e3779b97f4a7c15;
    bits = (bits ^ bits >> 30) * 0xbf58476d1ce4e5b9;
    bits = (bits ^ bits >> 27) * 0x94d049bb133111eb;
    return (bits ^ bits >> 31) % bound;
}

static bool percent(int probability) { return below(100) < probability; }

// Output

static const Flag MESSAGE_FLAGS[] = {
    {MSG_OOB, "OOB"},           {MSG_PEEK, "PEEK"},         {MSG_TRUNC, "TRUNC"},
    {MSG_CTRUNC, "CTRUNC"},     {MSG_WAITALL, "WAITALL"},   {MSG_NOSIGNAL, "NOSIGNAL"},
    {MSG_ERRQUEUE, "ERRQUEUE"}, {MSG_DONTWAIT, "DONTWAIT"}, {MSG_WAITFORONE, "WAITFORONE"},
    {0},
};
static const Flag EVENTS[] = {
    {POLLIN, "IN"},       {POLLPRI, "PRI"}, {POLLOUT, "OUT"},          {POLLERR, "ERR"}, {POLLHUP, "HUP"},
    {POLLRDHUP, "RDHUP"}, {EPOLLET, "ET"},  {EPOLLONESHOT, "ONESHOT"}, {0},
};
static const Flag SOCKET_FLAGS[] = {{SOCK_NONBLOCK, "NONBLOCK"}, {SOCK_CLOEXEC, "CLOEXEC"}, {0}};

__attribute__((format(printf, 1, 2))) static void print(const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    run->length += vsnprintf(run->line + run->length, MAX_LINE - run->length, format, arguments);
    va_end(arguments);
    REQUIRE(run->length < MAX_LINE);
}

static void print_flags(const char *prefix, unsigned bits, const Flag *flags) {
    print("%s%s", prefix, bits ? "" : "0");
    for (; flags->name; flags++) {
        if (!(bits & flags->bit)) continue;
        bits &= ~flags->bit;
        print("%s%s", flags->name, bits ? "|" : "");
    }
    if (bits) print("%#x", bits);
}

static void print_host(const char *prefix, int family, const void *host) {
    char text[INET6_ADDRSTRLEN];
    print(family == AF_INET ? "%s%s" : "%s[%s]", prefix, inet_ntop(family, host, text, sizeof text));
}

static void print_port(int port) {
    if (port == 0) return print(":0");
    if (port >= run->first_port && port < run->first_port + PORTS_PER_RUN) return print(":P%d", port - run->first_port);
    int index = 0;
    while (index < run->ephemeral_count && run->ephemeral_ports[index] != port) index++;
    REQUIRE(index < MAX_EPHEMERAL_PORTS);
    if (index == run->ephemeral_count) run->ephemeral_ports[run->ephemeral_count++] = port;
    print(":E%d", index);
}

// The length is printed only if it is not that of the family.
static void print_address(const char *prefix, const Name *name, socklen_t length) {
    int family = name->any.sa_family;
    if (length == 0) return print("%snone", prefix);
    if (family != AF_INET && family != AF_INET6) return print("%sfamily%d/%u", prefix, family, length);
    print_host(prefix, family, family == AF_INET ? (void *)&name->v4.sin_addr : (void *)&name->v6.sin6_addr);
    print_port(ntohs(name->v4.sin_port));
    if (length != (family == AF_INET ? sizeof name->v4 : sizeof name->v6)) print("/%u", length);
}

// Prints the first bytes and a checksum of all of them. Buffers are zeroed, so MSG_TRUNC shows what it left untouched.
static void print_data(const char *data, int capacity) {
    int length = strnlen(data, capacity);
    unsigned checksum = 0;
    for (int index = 0; index < length; index++) checksum = (checksum * 31 + data[index]) % 65521;
    print(" '%.*s", length < 5 ? length : 5, data);
    if (length > 5) print("#%x", checksum);
    print("'");
}

static void print_control(const struct cmsghdr *header) {
    const void *data = CMSG_DATA(header);
    int level = header->cmsg_level, type = header->cmsg_type, length = header->cmsg_len - CMSG_LEN(0);
    if (level == SOL_IP && type == IP_PKTINFO && length == sizeof(struct in_pktinfo)) {
        const struct in_pktinfo *info = data;
        print(" IP_PKTINFO:%d", info->ipi_ifindex);
        print_host(",", AF_INET, &info->ipi_spec_dst);
        print_host(",", AF_INET, &info->ipi_addr);
    } else if (level == SOL_IPV6 && type == IPV6_PKTINFO && length == sizeof(struct in6_pktinfo)) {
        const struct in6_pktinfo *info = data;
        print(" IPV6_PKTINFO:%u", info->ipi6_ifindex);
        print_host(",", AF_INET6, &info->ipi6_addr);
    } else if (type == (level == SOL_IP ? IP_RECVERR : IPV6_RECVERR) && length > EXTENDED_ERROR_SIZE) {
        const struct sock_extended_err *error = data;
        print(" %s_RECVERR:%s", level == SOL_IP ? "IP" : "IPV6", strerrorname_np(error->ee_errno));
        print(",%d,%d,%d,%u", error->ee_origin, error->ee_type, error->ee_code, error->ee_info);
        print_address(",", (const Name *)(error + 1), length - sizeof *error);
    } else {
        print(" cmsg%d.%d/%d", level, type, length);
        // SOL_SOCKET has timestamps.
        if (level != SOL_SOCKET && length == 1) print(":%d", *(const unsigned char *)data);
        if (level != SOL_SOCKET && length == sizeof(int)) print(":%d", *(const int *)data);
    }
}

// Prints the start of a call. More arguments may follow before `finish`.
static void begin(const char *call, int slot) {
    print("%s%s%s(", run->calls++ ? "; " : " ", in_child ? "child." : "", call);
    if (slot >= 0) print("%c", 'a' + slot);
}

// Prints the end of a call and its error, if any. Returns whether it succeeded; the caller then prints the result.
static bool succeeded(long result) {
    print(")=%s", result < 0 ? strerrorname_np(errno) : "");
    return result >= 0;
}

static bool finish(long result) {
    if (succeeded(result)) print("%ld", result);
    for (; broken_pipes; broken_pipes--) print("+SIGPIPE");
    return result >= 0;
}

// Slots and addresses

static int free_slot(void) {
    for (int slot = 0; slot < SLOTS; slot++)
        if (!slots[slot].open) return slot;
    return -1;
}

// Returns a random open slot, or -1. If `listens` is not met by any, another one is returned.
static int slot_that(bool listens) {
    int matches[SLOTS], count = 0, other = -1;
    for (int slot = 0; slot < SLOTS; slot++) {
        if (slots[slot].open && slots[slot].listens == listens) matches[count++] = slot;
        else if (slots[slot].open) other = slot;
    }
    return count ? matches[below(count)] : other;
}

static Address address_of(const char *host, int port) {
    Address address = {.name.v4 = {.sin_family = AF_INET, .sin_port = htons(port)}, sizeof(struct sockaddr_in)};
    if (inet_pton(AF_INET, host, &address.name.v4.sin_addr) == 1) return address;
    address.name.any.sa_family = AF_INET6;
    address.length = sizeof(struct sockaddr_in6);
    REQUIRE(inet_pton(AF_INET6, host, &address.name.v6.sin6_addr) == 1);
    return address;
}

static Address random_address(int slot, int port, int wildcard_percent) {
    static const char *const HOSTS[][3] = {
        {"127.0.0.1", "127.0.0.2", "0.0.0.0"},
        {"::ffff:127.0.0.1", "::ffff:127.0.0.2", "::ffff:0.0.0.0"},
        {"::1", "::1", "::"},
    };
    bool v4 = (slots[slot].family == AF_INET) != percent(1);
    int column = percent(wildcard_percent) ? 2 : percent(7);
    bool mapped = percent(run->families == ONLY_V6 ? 3 : column == 2 ? 10 : 75);
    Address address = address_of(HOSTS[v4 ? 0 : mapped ? 1 : 2][column], port);
    if (percent(1)) address.length = ONE_OF(1, 8, 15, 24, 28);
    return address;
}

static int fixed_port(void) { return run->first_port + ONE_OF(0, 0, 0, 0, 1, 1, 2); }

// Mostly the address of a listener, or of any UDP socket. Nothing is bound to the last fixed port.
static Address destination(int slot) {
    int target = slot_that(run->type == SOCK_STREAM), port = fixed_port();
    if (target == slot) target = slot_that(run->type == SOCK_STREAM);
    Name name = {0};
    getsockname(slots[target].fd, &name.any, &(socklen_t){sizeof name});
    if (name.v4.sin_port && (target != slot || percent(10)) && percent(90)) port = ntohs(name.v4.sin_port);
    if (percent(run->collects_errors ? 40 : 8)) port = percent(10) ? 0 : run->first_port + PORTS_PER_RUN - 1;
    if (run->type == SOCK_DGRAM && slots[slot].family == AF_INET && percent(2))
        return address_of("127.255.255.255", port);
    return random_address(slot, port, 4);
}

// Readiness

static int poll_events(int slot) {
    struct pollfd entry = {slots[slot].fd, POLLIN | POLLOUT | POLLPRI | POLLRDHUP, 0};
    begin("poll", slot);
    if (succeeded(poll(&entry, 1, 0))) print_flags("", entry.revents, EVENTS);
    return entry.revents;
}

static void call_poll(int slot) { poll_events(slot); }

static bool is_nonblocking(int slot) { return fcntl(slots[slot].fd, F_GETFL) & O_NONBLOCK; }

// Tells whether a call that takes input is certain to return at once.
static bool returns_at_once(int slot, int flags) {
    if (flags & (MSG_DONTWAIT | MSG_ERRQUEUE) || is_nonblocking(slot)) return true;
    // The urgent byte counts as input for `poll`, but a read may skip it.
    if (run->may_send_urgent && !slots[slot].listens) return false;
    bool wants_all = flags & MSG_WAITALL && run->type == SOCK_STREAM;
    return poll_events(slot) & (POLLHUP | (wants_all ? POLLRDHUP : POLLIN));
}

static void call_select(int slot) {
    fd_set sets[3] = {0};
    for (int set = 0; set < 3; set++) FD_SET(slots[slot].fd, &sets[set]);
    begin("select", slot);
    if (!finish(select(slots[slot].fd + 1, &sets[0], &sets[1], &sets[2], &(struct timeval){0}))) return;
    for (int set = 0; set < 3; set++)
        if (FD_ISSET(slots[slot].fd, &sets[set])) print(" %c", "rwx"[set]);
}

static void call_epoll_ctl(int slot) {
    bool adds = slots[slot].watched == percent(5);
    int operation = adds ? EPOLL_CTL_ADD : ONE_OF(EPOLL_CTL_MOD, EPOLL_CTL_MOD, EPOLL_CTL_DEL);
    struct epoll_event event = {.data.u32 = slot};
    event.events = ONE_OF(EPOLLIN, EPOLLOUT, EPOLLIN | EPOLLRDHUP, EPOLLIN | EPOLLOUT | EPOLLPRI | EPOLLRDHUP, 0);
    event.events |= ONE_OF(0, EPOLLET, EPOLLET, EPOLLONESHOT);
    begin(operation == EPOLL_CTL_ADD ? "epoll_add" : operation == EPOLL_CTL_MOD ? "epoll_mod" : "epoll_del", slot);
    if (operation != EPOLL_CTL_DEL) print_flags(",", event.events, EVENTS);
    if (finish(epoll_ctl(epoll_fd, operation, slots[slot].fd, &event)))
        slots[slot].watched = operation != EPOLL_CTL_DEL;
}

static int compare_events(const void *left, const void *right) {
    const struct epoll_event *first = left, *second = right;
    return first->data.u32 != second->data.u32 ? first->data.u32 - second->data.u32 : first->events - second->events;
}

static void call_epoll_wait(int slot) {
    bool any_watched = false;
    for (int other = 0; other < SLOTS; other++) any_watched |= slots[other].watched;
    if (!any_watched) call_epoll_ctl(slot);
    struct epoll_event events[64];
    begin("epoll_wait", -1);
    int count = epoll_wait(epoll_fd, events, COUNT(events), 0);
    if (!finish(count)) return;
    qsort(events, count, sizeof *events, compare_events);
    for (int index = 0; index < count; index++) {
        print(" %c", 'a' + events[index].data.u32);
        print_flags(":", events[index].events, EVENTS);
    }
}

static void call_ioctl(int slot) {
    bool mark = percent(run->may_send_urgent ? 60 : 10);
    int value = -1;
    begin(mark ? "SIOCATMARK" : "FIONREAD", slot);
    if (succeeded(ioctl(slots[slot].fd, mark ? SIOCATMARK : FIONREAD, &value))) print("%d", value);
}

// Descriptors and connections

static struct Slot new_slot(int fd, int family, enum Role role) {
    REQUIRE(run->socket_count < MAX_SOCKETS);
    run->roles[run->socket_count] = role;
    return (struct Slot){.open = true, .fd = fd, .family = family, .socket = run->socket_count++};
}

// Recent kernels do not let a closed TCP socket change between listening and connecting. Linux 6.1 does.
static bool may_take_role(int slot, enum Role role) {
    struct tcp_info info = {0};
    enum Role *old = &run->roles[slots[slot].socket];
    getsockopt(slots[slot].fd, SOL_TCP, TCP_INFO, &info, &(socklen_t){sizeof info});
    if (*old == UNUSED || run->type == SOCK_DGRAM) *old = *old == CLIENT ? CLIENT : role;
    return info.tcpi_state != TCP_CLOSE || (*old == LISTENER) == (role == LISTENER);
}

// Returns the slot of the new socket, or -1.
static int open_socket(void) {
    int slot = free_slot(), flags = percent(35) ? SOCK_NONBLOCK : 0;
    if (slot < 0) return -1;
    int family = run->families == ONLY_V4 || (run->families == DUAL_STACK && percent(40)) ? AF_INET : AF_INET6;
    begin("socket", -1);
    print("%s%s", run->type == SOCK_STREAM ? "tcp" : "udp", family == AF_INET ? "4" : "6");
    if (flags) print_flags(",", flags, SOCKET_FLAGS);
    int fd = socket(family, run->type | flags, 0);
    if (!succeeded(fd)) return -1;
    print("%c", 'a' + slot);
    if (run->type == SOCK_STREAM) setsockopt(fd, SOL_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    slots[slot] = new_slot(fd, family, UNUSED);
    return slot;
}

static bool reuses_port(int slot) {
    int value = 0;
    getsockopt(slots[slot].fd, SOL_SOCKET, SO_REUSEPORT, &value, &(socklen_t){sizeof value});
    return value;
}

// Linux 6.12 lets a socket join a listener with SO_REUSEPORT although a socket without it has the port. Recent kernels
// do not.
static bool joins_mixed_port(int slot, in_port_t port) {
    bool has_listener = false, has_other = false;
    if (run->type != SOCK_STREAM || !port || !reuses_port(slot)) return false;
    for (int other = 0; other < SLOTS; other++) {
        Name name = {0};
        if (!slots[other].open || getsockname(slots[other].fd, &name.any, &(socklen_t){sizeof name})) continue;
        if (name.v4.sin_port != port) continue;
        has_listener |= slots[other].listens && reuses_port(other);
        has_other |= !reuses_port(other);
    }
    return has_listener && has_other;
}

static void call_bind(int slot) {
    Address address = random_address(slot, percent(15) ? 0 : fixed_port(), 55);
    if (joins_mixed_port(slot, address.name.v4.sin_port)) return;
    begin("bind", slot);
    print_address(",", &address.name, address.length);
    finish(bind(slots[slot].fd, &address.name.any, address.length));
}

static void call_listen(int slot) {
    if (!may_take_role(slot, LISTENER)) return;
    begin("listen", slot);
    if (finish(listen(slots[slot].fd, 64))) slots[slot].listens = true;
}

static bool has_peer(int slot) { return getpeername(slots[slot].fd, &(struct sockaddr){0}, &(socklen_t){0}) == 0; }

// After it refuses to connect a connected UDP socket to a broadcast address, Linux 6.18 loses datagrams to the old peer.
static bool is_refused_reconnect(int slot, const Name *name) {
    int may_broadcast = 0;
    if (run->type != SOCK_DGRAM || name->v4.sin_addr.s_addr != inet_addr("127.255.255.255")) return false;
    getsockopt(slots[slot].fd, SOL_SOCKET, SO_BROADCAST, &may_broadcast, &(socklen_t){sizeof may_broadcast});
    return !may_broadcast && has_peer(slot);
}

static void call_connect(int slot) {
    Address address = destination(slot);
    if (is_refused_reconnect(slot, &address.name)) return;
    if (!may_take_role(slot, CLIENT)) return;
    // A second call reports the outcome of a nonblocking one.
    for (int calls = percent(25) ? 2 : 1; calls; calls--) {
        begin("connect", slot);
        print_address(",", &address.name, address.length);
        finish(connect(slots[slot].fd, &address.name.any, address.length));
    }
}

static void call_disconnect(int slot) {
    // Linux forgets only the port of an IPv6 peer, and goes on dropping datagrams from other addresses.
    if (run->type == SOCK_DGRAM && slots[slot].family == AF_INET6 && run->roles[slots[slot].socket] == CLIENT) return;
    begin("connect_unspec", slot);
    if (finish(connect(slots[slot].fd, &(struct sockaddr){.sa_family = AF_UNSPEC}, sizeof(struct sockaddr))))
        slots[slot].listens = false;
}

static void set_nonblocking(int slot, int on) {
    begin("set_nonblock", slot);
    print(",%d", on);
    finish(fcntl(slots[slot].fd, F_SETFL, on ? O_NONBLOCK : 0));
}

static void call_fcntl(int slot) { set_nonblocking(slot, below(2)); }

static void call_accept(int slot) {
    int accepted = free_slot(), flags = ONE_OF(0, 0, SOCK_NONBLOCK, SOCK_CLOEXEC);
    if (accepted < 0) return;
    if (!returns_at_once(slot, 0)) set_nonblocking(slot, 1);
    Address peer = {.length = sizeof(Name)};
    begin(flags ? "accept4" : "accept", slot);
    if (flags) print_flags(",", flags, SOCKET_FLAGS);
    int listener = slots[slot].fd;
    int fd = flags ? accept4(listener, &peer.name.any, &peer.length, flags)
                   : accept(listener, &peer.name.any, &peer.length);
    if (!succeeded(fd)) return;
    slots[accepted] = new_slot(fd, slots[slot].family, ACCEPTED);
    print("%c%s", 'a' + accepted, is_nonblocking(accepted) ? " NONBLOCK" : "");
    print_address(" ", &peer.name, peer.length);
}

static void call_shutdown(int slot) {
    int how = percent(2) ? 3 : ONE_OF(SHUT_RD, SHUT_WR, SHUT_WR, SHUT_RDWR);
    begin("shutdown", slot);
    print(",%s", (const char *[]){"RD", "WR", "RDWR", "3"}[how]);
    finish(shutdown(slots[slot].fd, how));
}

static void call_close(int slot) {
    begin("close", slot);
    finish(close(slots[slot].fd));
    slots[slot] = (struct Slot){0};
}

static void call_dup(int slot) {
    int copy = free_slot();
    if (copy < 0) return;
    begin("dup", slot);
    int fd = dup(slots[slot].fd);
    if (!succeeded(fd)) return;
    print("%c", 'a' + copy);
    slots[copy] = slots[slot];
    slots[copy].fd = fd;
    slots[copy].watched = false;
}

static void call_getname(int slot) {
    bool peer = percent(50);
    Address address = {.length = percent(5) ? 4 : sizeof(Name)};
    begin(peer ? "getpeername" : "getsockname", slot);
    if (address.length != sizeof(Name)) print(",len%u", address.length);
    int fd = slots[slot].fd;
    int result = (peer ? getpeername : getsockname)(fd, &address.name.any, &address.length);
    if (succeeded(result)) print_address("", &address.name, address.length);
}

// Data

static int send_length(void) {
    // One datagram around the size limits of IPv4 and IPv6 fits in a receive buffer.
    if (run->type == SOCK_DGRAM && !run->has_large_datagram && percent(4)) {
        run->has_large_datagram = true;
        return ONE_OF(65507, 65508, 65527, 65528, MAX_DATA);
    }
    return ONE_OF(0, 1, 1, 2, 3, 5, 5, 10, 10, 100, 1000);
}

static struct msghdr message_in(struct iovec parts[2], char *data, int length) {
    parts[0] = (struct iovec){data, length / 2};
    parts[1] = (struct iovec){data + length / 2, length - length / 2};
    return (struct msghdr){.msg_iov = parts, .msg_iovlen = 2};
}

static void call_send(int slot) {
    enum { SENDTO, SENDMSG, SENDMMSG, SEND, WRITE, WRITEV };
    bool addressed = percent(run->type == SOCK_STREAM ? 3 : has_peer(slot) ? 20 : 93);
    int call = addressed ? ONE_OF(SENDTO, SENDTO, SENDTO, SENDMSG, SENDMMSG)
                         : ONE_OF(SEND, SEND, SEND, WRITE, WRITEV, SENDMSG, SENDMMSG);
    int fd = slots[slot].fd, length = send_length(), flags = ONE_OF(0, 0, MSG_NOSIGNAL, MSG_DONTWAIT);
    if (run->may_send_urgent && percent(40)) flags |= MSG_OOB;
    char *data = sent + run->bytes_sent % 26;
    run->bytes_sent += length;
    Address to = addressed ? destination(slot) : (Address){0};
    struct iovec parts[2];
    struct msghdr message = message_in(parts, data, length);
    message.msg_name = addressed ? &to.name : NULL;
    message.msg_namelen = to.length;
    struct mmsghdr messages[2] = {{message, 0}, {message, 0}};
    messages[1].msg_hdr.msg_iov = &(struct iovec){"XYZ", 3};
    messages[1].msg_hdr.msg_iovlen = 1;

    begin((const char *[]){"sendto", "sendmsg", "sendmmsg", "send", "write", "writev"}[call], slot);
    print(call == SENDMMSG ? ",%d+3" : ",%d", length);
    if (flags && call <= SEND) print_flags(",", flags, MESSAGE_FLAGS);
    if (addressed) print_address(",", &to.name, to.length);
    switch (call) {
    case SENDTO: finish(sendto(fd, data, length, flags, &to.name.any, to.length)); break;
    case SENDMSG: finish(sendmsg(fd, &message, flags)); break;
    case SEND: finish(send(fd, data, length, flags)); break;
    case WRITE: finish(write(fd, data, length)); break;
    case WRITEV: finish(writev(fd, parts, 2)); break;
    case SENDMMSG:
        if (finish(sendmmsg(fd, messages, 2, flags))) print(" %u+%u", messages[0].msg_len, messages[1].msg_len);
    }
}

static int receive_flags(void) {
    int flags = 0;
    if (percent(15)) flags |= MSG_PEEK;
    if (percent(20)) flags |= MSG_DONTWAIT;
    if (percent(10)) flags |= MSG_WAITALL;
    if (percent(8)) flags |= MSG_TRUNC;
    if (percent(run->may_send_urgent ? 25 : 1)) flags |= MSG_OOB;
    if (percent(run->collects_errors ? 40 : 2)) flags |= MSG_ERRQUEUE;
    return flags;
}

// Adds MSG_DONTWAIT if the call could block.
static int without_waiting(int slot, int flags, int length) {
    if (returns_at_once(slot, flags)) return flags;
    if (flags & MSG_WAITALL && run->type == SOCK_STREAM && !run->may_send_urgent) {
        int available = -1;
        begin("FIONREAD", slot);
        if (succeeded(ioctl(slots[slot].fd, FIONREAD, &available))) print("%d", available);
        if (available > 0 && available >= length) return flags;
    }
    return flags | MSG_DONTWAIT;
}

static void print_message(struct msghdr *message) {
    if (message->msg_namelen) print_address(" ", message->msg_name, message->msg_namelen);
    if (message->msg_flags) print_flags(" ", message->msg_flags, MESSAGE_FLAGS);
    for (struct cmsghdr *header = CMSG_FIRSTHDR(message); header; header = CMSG_NXTHDR(message, header))
        print_control(header);
}

static void call_receive(int slot) {
    enum { RECV, RECVFROM, RECVMSG, READ, READV };
    int call = run->type == SOCK_DGRAM && percent(50) ? RECVMSG : ONE_OF(RECV, RECV, RECVFROM, RECVMSG, READ, READV);
    int fd = slots[slot].fd, length = ONE_OF(0, 1, 2, 4, 10, 100, 2000, 2000);
    int flags = without_waiting(slot, call >= READ ? 0 : receive_flags(), length);
    if (flags && call >= READ) call = RECV;
    Address from = {.length = sizeof(Name)};
    _Alignas(struct cmsghdr) char control[512] = {0};
    struct iovec parts[2];
    struct msghdr message = message_in(parts, memset(received, 0, length), length);
    message.msg_name = &from.name;
    message.msg_namelen = from.length;
    message.msg_control = control;
    message.msg_controllen = percent(10) ? ONE_OF(0, 20, 24) : (int)sizeof control;

    begin((const char *[]){"recv", "recvfrom", "recvmsg", "read", "readv"}[call], slot);
    print(",%d", length);
    if (flags) print_flags(",", flags, MESSAGE_FLAGS);
    if (call == RECVMSG && message.msg_controllen != sizeof control) print(",control%zu", message.msg_controllen);
    long result = call == RECV       ? recv(fd, received, length, flags)
                  : call == RECVFROM ? recvfrom(fd, received, length, flags, &from.name.any, &from.length)
                  : call == RECVMSG  ? recvmsg(fd, &message, flags)
                  : call == READ     ? read(fd, received, length)
                                     : readv(fd, parts, 2);
    if (!finish(result)) return;
    if (result) print_data(received, length);
    if (call == RECVFROM) print_address(" ", &from.name, from.length);
    if (call == RECVMSG) print_message(&message);
}

static void call_recvmmsg(int slot) {
    enum { MESSAGES = 3 };
    int length = ONE_OF(2, 10, 2000), flags = without_waiting(slot, ONE_OF(MSG_DONTWAIT, MSG_WAITFORONE), length);
    struct iovec parts[MESSAGES][2];
    struct mmsghdr messages[MESSAGES] = {0};
    Name names[MESSAGES] = {0};
    memset(received, 0, MESSAGES * length);
    for (int index = 0; index < MESSAGES; index++) {
        messages[index].msg_hdr = message_in(parts[index], received + index * length, length);
        messages[index].msg_hdr.msg_name = &names[index];
        messages[index].msg_hdr.msg_namelen = sizeof(Name);
    }
    begin("recvmmsg", slot);
    print(",%dx%d", MESSAGES, length);
    print_flags(",", flags, MESSAGE_FLAGS);
    int count = recvmmsg(slots[slot].fd, messages, MESSAGES, flags, NULL);
    finish(count);
    for (int index = 0; index < count; index++) {
        print(" %u", messages[index].msg_len);
        print_data(received + index * length, length);
        print_message(&messages[index].msg_hdr);
    }
}

// Options

typedef struct {
    const char *name;
    int level, number, values[6];
} Option;

#define OPTION(level, number, ...) {#number, level, number, {__VA_ARGS__}}
#define SWITCH(level, number) {#number, level, number, {1, 1, 1, 0, 2, -1}}

enum { UNKNOWN_OPTION = 999 };

static const Option OPTIONS[] = {
    SWITCH(SOL_SOCKET, SO_REUSEADDR),
    SWITCH(SOL_SOCKET, SO_REUSEPORT),
    SWITCH(SOL_SOCKET, SO_KEEPALIVE),
    SWITCH(SOL_SOCKET, SO_BROADCAST),
    SWITCH(SOL_SOCKET, SO_OOBINLINE),
    SWITCH(SOL_SOCKET, SO_TIMESTAMP),
    SWITCH(SOL_SOCKET, SO_ACCEPTCONN),
    SWITCH(SOL_SOCKET, SO_ERROR),
    SWITCH(SOL_SOCKET, SO_TYPE),
    SWITCH(SOL_SOCKET, SO_DOMAIN),
    SWITCH(SOL_SOCKET, SO_PROTOCOL),
    SWITCH(SOL_SOCKET, SO_SNDLOWAT),
    // The value is `l_onoff`. The time is zero, so that `close` does not wait.
    SWITCH(SOL_SOCKET, SO_LINGER),
    OPTION(SOL_SOCKET, SO_RCVLOWAT, 0, 1, 2, 3, 8, 50),
    // The values are seconds.
    OPTION(SOL_SOCKET, SO_RCVTIMEO, 0, 5, 5, 60, 60, 3600),
    OPTION(SOL_SOCKET, SO_SNDTIMEO, 0, 5, 5, 60, 60, 3600),
    OPTION(SOL_TCP, TCP_NODELAY, 1, 1, 1, 1, 2, -1),
    OPTION(SOL_TCP, TCP_KEEPIDLE, 0, 5, 60, 32767, 32768, -1),
    OPTION(SOL_TCP, TCP_KEEPINTVL, 0, 5, 60, 32767, 32768, -1),
    OPTION(SOL_TCP, TCP_KEEPCNT, 0, 1, 5, 127, 128, -1),
    OPTION(SOL_TCP, TCP_SYNCNT, 0, 1, 5, 127, 128, -1),
    OPTION(SOL_TCP, TCP_USER_TIMEOUT, 0, 5000, 5000, 30000, 30000, -1),
    OPTION(SOL_TCP, TCP_LINGER2, 0, 5, 30, 60, 120, 121),
    OPTION(SOL_IP, IP_TTL, 0, 1, 32, 255, 256, -1),
    OPTION(SOL_IP, IP_TOS, 0, 0x10, 0x10, 0x28, 0x13, 0x110),
    OPTION(SOL_IP, IP_MULTICAST_TTL, 0, 1, 32, 255, 256, -1),
    SWITCH(SOL_IP, IP_MULTICAST_LOOP),
    SWITCH(SOL_IP, IP_PKTINFO),
    SWITCH(SOL_IP, IP_RECVTTL),
    SWITCH(SOL_IP, IP_RECVTOS),
    SWITCH(SOL_IP, IP_RECVERR),
    SWITCH(SOL_IPV6, IPV6_V6ONLY),
    SWITCH(SOL_IPV6, IPV6_RECVPKTINFO),
    SWITCH(SOL_IPV6, IPV6_RECVHOPLIMIT),
    SWITCH(SOL_IPV6, IPV6_RECVTCLASS),
    SWITCH(SOL_IPV6, IPV6_RECVERR),
    SWITCH(SOL_IPV6, IPV6_MULTICAST_LOOP),
    OPTION(SOL_IPV6, IPV6_UNICAST_HOPS, -2, 1, 32, 255, 256, -1),
    OPTION(SOL_IPV6, IPV6_MULTICAST_HOPS, -2, 1, 32, 255, 256, -1),
    OPTION(SOL_IPV6, IPV6_TCLASS, 0, 0x10, 0x28, 0x13, 256, -1),
    OPTION(SOL_UDP, UDP_CORK, 0),
    SWITCH(SOL_SOCKET, UNKNOWN_OPTION),
    SWITCH(SOL_TCP, UNKNOWN_OPTION),
    SWITCH(SOL_IP, UNKNOWN_OPTION),
    SWITCH(SOL_IPV6, UNKNOWN_OPTION),
    SWITCH(SOL_UDP, UNKNOWN_OPTION),
};

// A run keeps to a few options, so that it reads those that it has set, also on accepted sockets.
static const Option *favorite_options[3];

static const Option *random_option(void) {
    return percent(80) ? favorite_options[below(COUNT(favorite_options))] : &OPTIONS[below(COUNT(OPTIONS))];
}

static int size_of(const Option *option) {
    if (option->level != SOL_SOCKET) return sizeof(int);
    if (option->number == SO_RCVTIMEO || option->number == SO_SNDTIMEO) return sizeof(struct timeval);
    return option->number == SO_LINGER ? sizeof(struct linger) : sizeof(int);
}

static void begin_option(const char *call, int slot, const Option *option, int length) {
    begin(call, slot);
    print(",%s", option->name);
    if (option->number == UNKNOWN_OPTION) print("_%d", option->level);
    if (length != size_of(option)) print(",len%d", length);
}

static void set_option(int slot, const Option *option, int value, int length) {
    if (option->level == SOL_SOCKET && option->number == SO_REUSEPORT && run->has_traffic) {
        if (run->has_reused_port) value = 0;
        run->has_reused_port = true;
    }
    // Whether a TCP segment has a timestamp depends on a switch that Linux flips later, for the whole host.
    if (option->level == SOL_SOCKET && option->number == SO_TIMESTAMP && run->type == SOCK_STREAM) value = 0;
    begin_option("setsockopt", slot, option, length);
    print(",%d", value);
    finish(setsockopt(slots[slot].fd, option->level, option->number, (int[8]){value}, length));
}

static void get_option(int slot, const Option *option, int capacity) {
    int value[8] = {0};
    socklen_t length = capacity;
    begin_option("getsockopt", slot, option, capacity);
    if (!succeeded(getsockopt(slots[slot].fd, option->level, option->number, value, &length))) return;
    if (option->level == SOL_SOCKET && option->number == SO_ERROR && value[0]) print("'%s'", strerrorname_np(value[0]));
    else print("%d", value[0]);
    if (value[1] || value[2]) print(",%d,%d", value[1], value[2]);
    if (length != (socklen_t)capacity) print("/%u", length);
}

#define NAMED(level, number) (&(Option){#number, level, number, {0}})

static int option_length(const Option *option) { return percent(10) ? ONE_OF(0, 1, 2, 4, 8, 20) : size_of(option); }

static bool has_port(int slot) {
    struct sockaddr_in6 name = {0};
    getsockname(slots[slot].fd, (struct sockaddr *)&name, &(socklen_t){sizeof name});
    return name.sin6_port;
}

static void call_setsockopt(int slot) {
    const Option *option = random_option();
    int value = option->values[below(COUNT(option->values))];
    // Linux remembers that all sockets on a port were willing to share it, even if one changes its mind.
    if (!value && strstr(option->name, "SO_REUSE") && has_port(slot)) return;
    set_option(slot, option, value, option_length(option));
}

static void call_getsockopt(int slot) {
    const Option *option = random_option();
    // Linux keeps the hop limit of arriving packets in this unused field of a TCP socket.
    bool is_multicast_limit = strstr(option->name, "MULTICAST_TTL") || strstr(option->name, "MULTICAST_HOPS");
    if (is_multicast_limit && run->type == SOCK_STREAM && run->roles[slots[slot].socket] != UNUSED) return;
    get_option(slot, option, option_length(option));
}

static void call_get_error(int slot) { get_option(slot, NAMED(SOL_SOCKET, SO_ERROR), sizeof(int)); }

static void call_get_state(int slot) {
    static const char *const STATES[] = {"0",         "ESTABLISHED", "SYN_SENT",   "SYN_RECV", "FIN_WAIT1", "FIN_WAIT2",
                                         "TIME_WAIT", "CLOSE",       "CLOSE_WAIT", "LAST_ACK", "LISTEN",    "CLOSING"};
    struct tcp_info info = {0};
    begin("TCP_INFO", slot);
    if (succeeded(getsockopt(slots[slot].fd, SOL_TCP, TCP_INFO, &info, &(socklen_t){sizeof info})))
        print("%s", info.tcpi_state < COUNT(STATES) ? STATES[info.tcpi_state] : "?");
}

// Sequences

static void maybe_enable(int slot, const Option *option, int probability) {
    if (percent(probability)) set_option(slot, option, 1, size_of(option));
}

// Returns the slot of a new socket with some of the options that matter before `bind`, or -1.
static int configured_socket(void) {
    int slot = open_socket();
    if (slot < 0) return -1;
    bool v6 = slots[slot].family == AF_INET6;
    maybe_enable(slot, NAMED(SOL_SOCKET, SO_REUSEADDR), run->has_traffic ? 20 : 50);
    maybe_enable(slot, NAMED(SOL_SOCKET, SO_REUSEPORT), run->has_traffic ? 1 : 40);
    if (v6) maybe_enable(slot, NAMED(SOL_IPV6, IPV6_V6ONLY), run->has_traffic ? 6 : 30);
    if (percent(15)) call_setsockopt(slot);
    if (run->type == SOCK_STREAM || !run->has_traffic) return slot;
    maybe_enable(slot, NAMED(SOL_IP, IP_RECVERR), run->collects_errors ? 80 : 0);
    maybe_enable(slot, NAMED(SOL_IP, IP_PKTINFO), 10);
    maybe_enable(slot, percent(50) ? NAMED(SOL_IP, IP_RECVTTL) : NAMED(SOL_IP, IP_RECVTOS), 10);
    if (!v6) return slot;
    maybe_enable(slot, NAMED(SOL_IPV6, IPV6_RECVERR), run->collects_errors ? 80 : 0);
    maybe_enable(slot, NAMED(SOL_IPV6, IPV6_RECVPKTINFO), 10);
    maybe_enable(slot, percent(50) ? NAMED(SOL_IPV6, IPV6_RECVHOPLIMIT) : NAMED(SOL_IPV6, IPV6_RECVTCLASS), 10);
    return slot;
}

static void add_server(__attribute__((unused)) int other) {
    int slot = configured_socket();
    if (slot < 0) return;
    if (percent(96)) call_bind(slot);
    if (run->type == SOCK_STREAM && percent(run->has_traffic ? 96 : 50)) call_listen(slot);
}

static void add_client(__attribute__((unused)) int other) {
    int slot = configured_socket();
    if (slot < 0) return;
    if (percent(run->type == SOCK_STREAM ? 12 : 40)) call_bind(slot);
    if (percent(10)) call_epoll_ctl(slot);
    if (percent(run->type == SOCK_STREAM ? 95 : 60)) call_connect(slot);
    int listener = slot_that(true);
    if (slots[listener].listens && percent(80)) call_accept(listener);
}

static void abort_connection(int slot) {
    maybe_enable(slot, NAMED(SOL_SOCKET, SO_LINGER), 100);
    call_close(slot);
}

static void random_step(void);

// Interrupts calls that block although they should not.
static void set_watchdog(int seconds) { setitimer(ITIMER_REAL, &(struct itimerval){{seconds, 0}, {seconds, 0}}, NULL); }

// Lets the child make its calls, and waits until it has exited.
static void end_child(void) {
    int status;
    close(child_pipe);
    while (waitpid(child, &status, 0) < 0) REQUIRE(errno == EINTR);
    child = 0;
    begin("child_exit", -1);
    finish(status);
}

static void fork_or_end_child(__attribute__((unused)) int slot) {
    if (child) return end_child();
    int ends[2];
    REQUIRE(pipe(ends) == 0 && (child = fork()) >= 0);
    if (!child) {
        in_child = true;
        close(ends[1]);
        REQUIRE(read(ends[0], &(char){0}, 1) == 0);
        set_watchdog(2);
        for (int steps = below(4); steps; steps--) random_step();
        _exit(0);
    }
    close(ends[0]);
    child_pipe = ends[1];
    begin("fork", -1);
    finish(0);
    if (percent(30)) end_child();
}

static const struct Step {
    void (*make)(int slot);
    // For TCP, for UDP, and for runs without traffic.
    int weights[3];
    int listener_percent;
} STEPS[] = {
    {call_send, {36, 50, 0}, 2},       {call_receive, {36, 46, 0}, 2},    {call_recvmmsg, {2, 5, 0}, 2},
    {call_poll, {14, 8, 2}, 12},       {call_select, {3, 2, 1}, 12},      {call_ioctl, {5, 4, 1}, 5},
    {call_epoll_ctl, {6, 5, 0}, 20},   {call_epoll_wait, {12, 10, 0}, 20}, {call_shutdown, {12, 3, 2}, 6},
    {call_close, {10, 3, 10}, 18},     {abort_connection, {3, 0, 0}, 5},  {call_dup, {2, 1, 1}, 20},
    {call_fcntl, {2, 2, 0}, 20},       {call_getname, {7, 6, 10}, 10},    {call_setsockopt, {7, 7, 12}, 20},
    {call_getsockopt, {7, 6, 12}, 15}, {call_get_error, {5, 4, 1}, 5},    {call_get_state, {9, 1, 1}, 8},
    {call_accept, {4, 1, 1}, 85},      {call_connect, {4, 6, 0}, 8},      {call_disconnect, {2, 3, 2}, 10},
    {call_bind, {2, 2, 8}, 10},        {call_listen, {1, 1, 8}, 20},      {add_client, {4, 2, 0}, 0},
    {add_server, {3, 2, 25}, 0},
};

static void random_step(void) {
    if (slot_that(false) < 0) return add_server(-1);
    if (run->may_fork && !in_child && percent(12)) return fork_or_end_child(-1);
    int column = !run->has_traffic ? 2 : run->type == SOCK_DGRAM, total = 0;
    for (int index = 0; index < COUNT(STEPS); index++) total += STEPS[index].weights[column];
    const struct Step *step = STEPS;
    for (int rest = below(total); rest >= step->weights[column]; step++) rest -= step->weights[column];
    step->make(slot_that(percent(step->listener_percent)));
}

static bool has_connection(void) {
    for (int slot = 0; slot < SLOTS; slot++)
        if (slots[slot].open && has_peer(slot)) return true;
    return false;
}

static void make_sequence(void) {
    run->type = percent(68) ? SOCK_STREAM : SOCK_DGRAM;
    run->families = ONE_OF(ONLY_V4, ONLY_V4, ONLY_V6, DUAL_STACK);
    run->has_traffic = percent(90);
    run->may_fork = percent(9);
    run->may_send_urgent = percent(5);
    for (int index = 0; index < COUNT(favorite_options); index++)
        favorite_options[index] = &OPTIONS[below(COUNT(OPTIONS))];
    run->collects_errors = run->type == SOCK_DGRAM && percent(25);
    int calls = 20 + below(20);
    add_server(-1);
    if (run->has_traffic) add_client(-1);
    if (run->has_traffic && run->type == SOCK_STREAM && !has_connection() && percent(75)) add_client(-1);
    // A step makes no call if it finds no free slot.
    for (int steps = 0; steps < calls && run->calls < calls; steps++) random_step();
    if (child) end_child();
}

// The native network

static void change_local_route(int type, const char *host, int prefix_length) {
    Address address = address_of(host, 0);
    bool v4 = address.name.any.sa_family == AF_INET;
    struct {
        struct nlmsghdr header;
        struct rtmsg route;
        struct rtattr device_header;
        int device;
        struct rtattr metrics_header, quick_ack_header;
        int quick_ack;
        struct rtattr host_header;
        char host[16];
        struct rtattr source_header;
        char source[16];
    } request = {
        {sizeof request, type, NLM_F_REQUEST | NLM_F_ACK | (type == RTM_NEWROUTE ? NLM_F_CREATE : 0), 0, 0},
        {address.name.any.sa_family, prefix_length, 0, 0, RT_TABLE_LOCAL, RTPROT_KERNEL, RT_SCOPE_HOST, RTN_LOCAL, 0},
        {8, RTA_OIF}, if_nametoindex("lo"),
        {12, type == RTM_NEWROUTE ? RTA_METRICS : RTA_UNSPEC}, {8, RTAX_QUICKACK}, 1,
        {20, RTA_DST}, {0},
        {20, v4 ? RTA_PREFSRC : RTA_UNSPEC}, {127, 0, 0, 1},
    };
    memcpy(request.host, v4 ? (void *)&address.name.v4.sin_addr : (void *)&address.name.v6.sin6_addr, v4 ? 4 : 16);
    struct {
        struct nlmsghdr header;
        struct nlmsgerr result;
    } reply;
    int fd = socket(AF_NETLINK, SOCK_RAW, NETLINK_ROUTE);
    REQUIRE(write(fd, &request, sizeof request) > 0 && read(fd, &reply, sizeof reply) > 0);
    REQUIRE((errno = -reply.result.error) == 0);
    close(fd);
}

// Turns off delayed ACKs, with which the state after a FIN would depend on a timer.
static void acknowledge_at_once(const char *host, int prefix_length) {
    change_local_route(RTM_DELROUTE, host, prefix_length);
    change_local_route(RTM_NEWROUTE, host, prefix_length);
}

static void enter_new_network(void) {
    REQUIRE(unshare(CLONE_NEWNET) == 0);
    int fd = socket(AF_INET, SOCK_DGRAM, 0);
    REQUIRE(ioctl(fd, SIOCSIFFLAGS, &(struct ifreq){.ifr_name = "lo", .ifr_flags = IFF_UP}) == 0);
    close(fd);
    acknowledge_at_once("127.0.0.0", 8);
    acknowledge_at_once("127.0.0.1", 32);
    acknowledge_at_once("::1", 128);
}

// On one CPU, loopback packets are handled in order, before the call that sent them returns.
static void pin_to_one_cpu(void) {
    cpu_set_t cpus;
    CPU_ZERO(&cpus);
    CPU_SET(sched_getcpu(), &cpus);
    REQUIRE(sched_setaffinity(0, sizeof cpus, &cpus) == 0);
}

// Runs

static long now_ms(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec * 1000 + time.tv_nsec / 1000000;
}

// Leaves the calls and results in `run->line`. Returns the elapsed milliseconds.
static long run_seed(long seed) {
    static long runs;
    int index = runs++ % RUNS_PER_NETWORK;
    if (index == 0 && native) enter_new_network();
    if (index == 0 && !native && runs > 1) sleep(LEFTOVER_SECONDS);
    *run = (struct Run){.random = seed, .first_port = FIRST_PORT + index * PORTS_PER_RUN};
    REQUIRE((epoll_fd = epoll_create1(0)) >= 0);
    long start = now_ms();
    set_watchdog(2);
    make_sequence();
    set_watchdog(0);
    long elapsed = now_ms() - start;
    for (int slot = 0; slot < SLOTS; slot++)
        if (slots[slot].open) close(slots[slot].fd);
    memset(slots, 0, sizeof slots);
    close(epoll_fd);
    return elapsed;
}

// Repeats a seed until two runs agree: rarely, random ephemeral ports collide, or a busy host delays a run.
static void run_seed_natively(long seed) {
    static char previous[MAX_LINE];
    previous[0] = 0;
    for (int runs = 0; runs < MAX_NATIVE_RUNS; runs++) {
        if (run_seed(seed) > MAX_NATIVE_RUN_MS) continue;
        if (strcmp(previous, run->line) == 0) return;
        if (previous[0]) fprintf(stderr, "two runs differ:\n%ld:%s\n%ld:%s\n", seed, previous, seed, run->line);
        strcpy(previous, run->line);
    }
    fprintf(stderr, "no stable result:\n%ld:%s\n", seed, run->line);
    exit(1);
}

static void handle(int signal) { broken_pipes += signal == SIGPIPE; }

int main(int count, char **arguments) {
    native = count > 1 && strcmp(arguments[1], "--native") == 0;
    if (count != 3 + native) return fprintf(stderr, "usage: %s [--native] FIRST COUNT\n", arguments[0]), 2;
    long first = atol(arguments[1 + native]), end = first + atol(arguments[2 + native]);
    if (native) {
        REQUIRE(unshare(CLONE_NEWUSER) == 0);
        pin_to_one_cpu();
    }
    REQUIRE((run = mmap(NULL, sizeof *run, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0)) != MAP_FAILED);
    sigaction(SIGPIPE, &(struct sigaction){.sa_handler = handle}, NULL);
    sigaction(SIGALRM, &(struct sigaction){.sa_handler = handle}, NULL);
    for (int index = 0; index < COUNT(sent); index++) sent[index] = 'a' + index % 26;
    static char output[1 << 16];
    setvbuf(stdout, output, _IOFBF, sizeof output);
    for (long seed = first; seed < end; seed++) {
        if (native) run_seed_natively(seed);
        else run_seed(seed);
        printf("%ld:%s\n", seed, run->line);
    }
    return fflush(stdout) != 0;
}
