"""Usage: counting_server.py ID COUNT. Each typed value is decided by a majority, for which a new thread waits."""

import socket
import sys
import threading

me, count = int(sys.argv[1]), int(sys.argv[2])
peer = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
peer.bind(("localhost", 5000 + me))
acks = []


def receive():
    while True:
        message, sender = peer.recvfrom(1024)
        if message == b"vote":
            peer.sendto(b"ack", sender)
        else:
            acks.append(sender)


def propose(value):
    acks.clear()
    for other in range(1, count + 1):
        peer.sendto(b"vote", ("localhost", 5000 + other))
    rounds = 0
    while len(acks) <= count // 2:
        rounds += 1
    print(f"decided {value}. That took {rounds} rounds")


threading.Thread(target=receive, daemon=True).start()
for line in sys.stdin:
    threading.Thread(target=propose, args=[line.strip()], daemon=True).start()
