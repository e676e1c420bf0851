// Uses and prints the names that Unix sockets get automatically. It also passes on Linux itself.
#define _GNU_SOURCE
#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

struct name {
    struct sockaddr_un address;
    socklen_t length;
};
#define NO_NAME ((struct name){.length = sizeof(struct sockaddr_un)})
#define SAME(one, other) (!memcmp(&one.address, &other.address, sizeof one.address))
static char byte, table[1 << 20];

static struct name print_name(int fd) {
    struct name name = NO_NAME;
    assert(!getsockname(fd, &name.address, &name.length) && name.length == 8);
    puts(name.address.sun_path + 1);
    return name;
}

static int with_credentials(int fd) {
    assert(!setsockopt(fd, SOL_SOCKET, SO_PASSCRED, &(int){1}, sizeof(int)));
    return fd;
}

static void datagrams(void) {
    int server = socket(AF_UNIX, SOCK_DGRAM, 0), client = with_credentials(socket(AF_UNIX, SOCK_DGRAM, 0));
    assert(!bind(server, &(struct sockaddr){AF_UNIX}, sizeof(sa_family_t)));
    struct name to = print_name(server), peer = NO_NAME, from[] = {NO_NAME, NO_NAME, NO_NAME, NO_NAME};
    assert(bind(client, &to.address, to.length) && errno == EADDRINUSE);
    struct iovec data = {&byte, 1};
    struct msghdr header = {&to.address, to.length, &data, 1};
    struct mmsghdr batch[3] = {{header}, {header}};
    assert(sendto(client, &byte, 1, 0, &to.address, to.length) == 1 && sendmsg(client, &header, MSG_DONTWAIT) == 1);
    assert(sendmmsg(client, batch, 2, 0) == 2 && batch[1].msg_len == 1 && batch[1].msg_hdr.msg_name == &to.address);
    for (int i = 0; i < 3; i++) batch[i].msg_hdr = (struct msghdr){&from[i].address, from[i].length, &data, 1};
    assert(recvmmsg(server, batch, 2, 0, NULL) == 2 && recvmsg(server, &batch[2].msg_hdr, 0) == 1);
    assert(recvfrom(server, &byte, 1, 0, &from[3].address, &from[3].length) == 1);
    struct name own = print_name(client);
    for (int i = 0; i < 4; i++) assert(SAME(from[i], own));
    assert(!connect(server, &own.address, own.length));
    assert(!getpeername(server, &peer.address, &peer.length) && SAME(peer, own));
    assert(fread(table, 1, sizeof table - 1, fopen("/proc/net/unix", "r")) && strstr(table, own.address.sun_path + 1));
}

int main(void) {
    int listener = socket(AF_UNIX, SOCK_STREAM, 0), client = with_credentials(socket(AF_UNIX, SOCK_STREAM, 0)), pair[2];
    struct sockaddr_un path = {AF_UNIX, "/tmp/autobind"};
    assert(!bind(listener, &path, sizeof path) && !listen(listener, 1) && !connect(client, &path, sizeof path));
    unlink(path.sun_path);
    struct name own = print_name(client), accepted = NO_NAME;
    assert(accept(listener, &accepted.address, &accepted.length) > 0 && SAME(accepted, own));
    datagrams();
    assert(!socketpair(AF_UNIX, SOCK_SEQPACKET, 0, pair) && write(with_credentials(pair[0]), &byte, 1) == 1);
    print_name(pair[0]);
}
