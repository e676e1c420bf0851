"""A server that is ready when it has heard from a peer.

    quorum.py ID DATA sound
    quorum.py ID DATA stale-lock    s2 waits forever for the lock file of its last start
    quorum.py ID DATA gives-up      a server calls its peers only three times
"""

import os
import socket
import sys
import time

own, data, variant = sys.argv[1:]
if variant == "stale-lock" and own == "2":
    while os.path.exists(f"{data}/lock"):
        time.sleep(100)
    open(f"{data}/lock", "w").close()
link = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
link.bind(("", 9000))
link.settimeout(0.5)
is_ready, attempts = False, 0
while True:
    attempts += 1
    if not is_ready and (variant != "gives-up" or attempts <= 3):
        for peer in sorted({"1", "2", "3"} - {own}):
            link.sendto(b"ping", (f"10.0.0.{peer}", 9000))
    try:
        message, sender = link.recvfrom(100)
    except OSError:
        continue
    if message == b"ping":
        link.sendto(b"pong", sender)
    elif not is_ready:
        is_ready = True
        print("ready", flush=True)
