"""A lease service with a planted bug. s1 grants a lease, and s2 and s3 compete for it. Usage: lock.py NAME

The holder writes to s1 before each renewal. The bug: it gives up the lock only when a renewal is denied, and not when
its lease expires. So after a network fault it writes although the lock has passed to the other server.
"""

import socket
import sys
import time

from antithesis.assertions import always, sometimes  # type: ignore[import-not-found]

LEASE_SECONDS = 1.0
PORT = 9000


def serve(endpoint: socket.socket) -> None:
    owner, expiry = "", 0.0
    while True:
        data, address = endpoint.recvfrom(100)
        verb, name = data.decode().split()
        if verb == "write":
            print(f"{name} writes", flush=True)
            always(name == owner, "only the owner of the lock writes", {"writer": name, "owner": owner})
        elif name == owner or time.monotonic() > expiry:
            sometimes(owner not in ("", name), "the lock changes its owner", {})
            owner, expiry = name, time.monotonic() + LEASE_SECONDS
            endpoint.sendto(b"granted", address)
        else:
            endpoint.sendto(b"denied", address)


def compete(endpoint: socket.socket, name: str) -> None:
    endpoint.settimeout(0.2)
    is_holder = False
    while True:
        if is_holder:
            endpoint.sendto(f"write {name}".encode(), ("s1", PORT))
        endpoint.sendto(f"acquire {name}".encode(), ("s1", PORT))
        try:
            is_holder = endpoint.recv(100) == b"granted"
            time.sleep(0.2)
        except OSError:
            continue


with socket.socket(type=socket.SOCK_DGRAM) as udp:
    udp.bind(("", PORT))
    if sys.argv[1] == "s1":
        serve(udp)
    else:
        compete(udp, sys.argv[1])
