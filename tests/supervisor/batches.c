// Sends bursts of datagrams. Some make their recipient log, reply, sync, or append to a file that all nodes share.
#include <arpa/inet.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <unistd.h>

int main(int count, char **arguments) {
    int udp = socket(AF_INET, SOCK_DGRAM, 0);
    int shared = open("shared", O_WRONLY | O_CREAT | O_APPEND, 0666);
    int own = open(arguments[count - 1], O_WRONLY | O_CREAT | O_APPEND, 0666);
    struct sockaddr_in peer = {AF_INET, htons(7000)};
    unsigned seed;
    if (bind(udp, (void *)&peer, sizeof peer) || getrandom(&seed, sizeof seed, 0) < 0) return 1;
    srandom(seed);
    for (;;) {
        int burst = 5;
        off_t length;
        if (poll(&(struct pollfd){udp, POLLIN}, 1, 2)) {
            recv(udp, &length, sizeof length, 0);
            int action = random() % 8;
            burst = action == 0;
            if (action == 1) fprintf(stderr, "got %ld\n", (long)length);
            if (action == 2) write(shared, "x", 1);
            if (action == 3 && write(own, "x", 1) == 1) fsync(own);
        }
        length = lseek(shared, 0, SEEK_END);
        peer.sin_addr.s_addr = htonl(0x0a000001 + random() % 3);
        while (burst--) sendto(udp, &length, sizeof length, 0, (void *)&peer, sizeof peer);
    }
}
