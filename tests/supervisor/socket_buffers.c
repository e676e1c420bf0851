// Forces the sizes of socket buffers. It also passes on Linux itself, with CAP_NET_ADMIN or with `refused`.
#include <assert.h>
#include <errno.h>
#include <limits.h>
#include <netinet/in.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

enum { LARGE = 8 << 20, PIECE = 1 << 15 };
static char piece[PIECE];

// Returns the new size, or the negated errno.
static int force(int fd, int name, int size) {
    socklen_t length = sizeof size;
    if (setsockopt(fd, SOL_SOCKET, name, &size, length)) return -errno;
    assert(!getsockopt(fd, SOL_SOCKET, name == SO_SNDBUFFORCE ? SO_SNDBUF : SO_RCVBUF, &size, &length));
    return size;
}

static void check_sizes(int family, int type, int is_refused) {
    int fd = socket(family, type, 0), size = 1;
    for (int name = SO_SNDBUFFORCE; name <= SO_RCVBUFFORCE; name++) {
        assert(setsockopt(fd, SOL_SOCKET, name, &size, 3) && errno == EINVAL);
        assert(setsockopt(fd, SOL_SOCKET, name, NULL, 4) && errno == EFAULT);
        assert(getsockopt(fd, SOL_SOCKET, name, &size, &(socklen_t){4}) && errno == ENOPROTOOPT);
        assert(force(fd, name, 100000) == (is_refused ? -EPERM : 200000));
        if (is_refused) continue;
        assert(force(fd, name, -1) == (name == SO_SNDBUFFORCE ? 4608 : 2304));
        printf("%d\n", force(fd, name, INT_MAX));
    }
}

static int fill(int fd) {
    int total = 0, sent;
    while (total < LARGE && (sent = send(fd, piece, PIECE, MSG_DONTWAIT)) > 0) total += sent;
    return total;
}

static void connect_pair(int type, int receive_size, int *sender, int *receiver) {
    struct sockaddr_in address = {AF_INET, 0, {htonl(INADDR_LOOPBACK)}};
    socklen_t length = sizeof address;
    *sender = socket(AF_INET, type, 0), *receiver = socket(AF_INET, type, 0);
    force(*receiver, SO_RCVBUFFORCE, receive_size);
    assert(!bind(*receiver, (void *)&address, length) && !getsockname(*receiver, (void *)&address, &length));
    if (type == SOCK_STREAM) listen(*receiver, 1);
    assert(!connect(*sender, (void *)&address, length));
    if (type == SOCK_STREAM) *receiver = accept(*receiver, NULL, NULL);
}

static void check_capacities(void) {
    int sender, receiver, unread, usual[2], forced[2];
    connect_pair(SOCK_DGRAM, LARGE, &sender, &receiver);
    for (int left = fill(sender); left > 0; left -= PIECE) assert(recv(receiver, piece, PIECE, MSG_DONTWAIT) == PIECE);

    connect_pair(SOCK_STREAM, PIECE, &sender, &receiver);
    force(sender, SO_SNDBUFFORCE, LARGE);
    assert(fill(sender) == LARGE);

    connect_pair(SOCK_STREAM, LARGE, &sender, &receiver);
    force(sender, SO_SNDBUFFORCE, LARGE);
    fill(sender);
    sleep(1);
    assert(!ioctl(receiver, FIONREAD, &unread) && unread > LARGE - PIECE);

    assert(!socketpair(AF_UNIX, SOCK_STREAM, 0, usual) && !socketpair(AF_UNIX, SOCK_STREAM, 0, forced));
    force(usual[0], SO_SNDBUFFORCE, 212992 / 2);
    force(forced[0], SO_SNDBUFFORCE, LARGE);
    assert(fill(forced[0]) > fill(usual[0]));
}

int main(int count, char **words) {
    int is_refused = count > 1;
    check_sizes(AF_INET, SOCK_DGRAM, is_refused);
    check_sizes(AF_INET, SOCK_STREAM, is_refused);
    check_sizes(AF_UNIX, SOCK_DGRAM, is_refused);
    check_sizes(AF_NETLINK, SOCK_RAW, is_refused);
    if (!is_refused) check_capacities();
}
