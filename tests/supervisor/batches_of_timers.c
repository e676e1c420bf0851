// Sleeps for random times. After some it logs, sends, syncs, or appends to a file that all nodes share.
#include <arpa/inet.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

int main(int count, char **arguments) {
    int udp = socket(AF_INET, SOCK_DGRAM, 0);
    int shared = open("shared", O_WRONLY | O_CREAT | O_APPEND, 0666);
    int own = open(arguments[count - 1], O_WRONLY | O_CREAT | O_APPEND, 0666);
    struct sockaddr_in peer = {AF_INET, htons(7000)};
    unsigned seed;
    if (bind(udp, (void *)&peer, sizeof peer) || getrandom(&seed, sizeof seed, 0) < 0) return 1;
    srandom(seed);
    for (int period = 1;;) {
        off_t length = lseek(shared, 0, SEEK_END);
        if (poll(&(struct pollfd){udp, POLLIN}, 1, period)) recv(udp, &length, sizeof length, 0);
        peer.sin_addr.s_addr = htonl(0x0a000001 + random() % 3);
        int action = random() % 24;
        if (action == 0) fprintf(stderr, "%ld at %ld\n", (long)length, (long)time(NULL));
        if (action == 1) sendto(udp, &length, sizeof length, 0, (void *)&peer, sizeof peer);
        if (action == 2 && write(own, "x", 1) == 1) fsync(own);
        if (action < 6) write(shared, "x", 1);
        // A long sleep leaves the other nodes alone.
        period = action == 6 ? 1 + random() % 100 : 1;
    }
}
