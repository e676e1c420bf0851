"""A counter over UDP whose client repeats a request until it is answered.

    udp_counter.py serve remembers|forgets    `forgets` counts a repeated request again
    udp_counter.py add NAME
    udp_counter.py check MOST                 fails if the counter is above MOST
"""

import socket
import sys

role, argument = sys.argv[1:]
link = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
if role == "serve":
    link.bind(("", 9000))
    counted = []
    while True:
        request, sender = link.recvfrom(100)
        if request != b"read" and (argument == "forgets" or request not in counted):
            counted.append(request)
        link.sendto(b"%d" % len(counted), sender)
link.settimeout(0.2)
for _ in range(5):
    link.sendto(argument.encode() if role == "add" else b"read", ("10.0.0.1", 9000))
    try:
        count = int(link.recv(100))
    except OSError:
        continue
    sys.exit(f"the counter is {count}" if role == "check" and count > int(argument) else 0)
sys.exit("no response")
