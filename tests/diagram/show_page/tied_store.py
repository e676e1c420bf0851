"""A last-writer-wins store that gossips over UDP. Its bug: of two writes with one version, each server keeps its own."""

import select
import socket
import sys
import time

ME = int(sys.argv[1])
PEERS = [int(peer) for peer in sys.argv[2].split(",") if int(peer) != ME]
link = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
link.bind(("127.0.0.1", 8000 + ME))
store: dict[str, tuple[int, str]] = {}


def broadcast(text: str) -> None:
    for peer in PEERS:
        link.sendto(text.encode(), ("127.0.0.1", 8000 + peer))


def version_of(key: str) -> int:
    return store[key][0] if key in store else 0


def execute(command: list[str]) -> None:
    if command[0] == "put":
        _, key, value = command
        store[key] = (version_of(key) + 1, value)
        broadcast(f"update {key} {version_of(key)} {value}")
        print("stored")
    elif command[0] == "get":
        print(f"value {store[command[1]][1]}" if command[1] in store else "missing")
    else:
        print(*(f"entry {key} {value}" for key, (_, value) in store.items()), "end", sep="\n")


next_round = time.time()
while True:
    ready, _, _ = select.select([sys.stdin, link], [], [], max(0, next_round - time.time()))
    if sys.stdin in ready:
        execute(input().split())
    if link in ready:
        _, key, version, value = link.recv(999).decode().split()
        if int(version) > version_of(key):
            store[key] = (int(version), value)
    if time.time() >= next_round:
        next_round = time.time() + 0.5
        for key, (number, value) in store.items():
            broadcast(f"gossip {key} {number} {value}")
