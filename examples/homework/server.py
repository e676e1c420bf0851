"""A replicated key-value store as courses assign it: one round of Paxos for each block.

Start `python3 server.py 1` to `python3 server.py 5` in five terminals.
A second argument lists other servers, as in `python3 server.py 1 1,2,3`.
Commands: printBlockchain, printKVStore, failProcess.
"""

import json
import os
import random
import socket
import sys
import threading
import time
from typing import Any

SERVERS = [int(server) for server in sys.argv[2].split(",")] if sys.argv[2:] else [1, 2, 3, 4, 5]
MAJORITY = len(SERVERS) // 2 + 1
ME = int(sys.argv[1])
FILE = f"state{ME}.json"

Message = dict[str, Any]

lock = threading.Lock()
# The decided blocks, and the promise and the vote for the next one.
state: Message = {"chain": [], "promised": [0, 0], "voted": [0, 0], "vote": None}
if os.path.exists(FILE):
    with open(FILE) as saved:
        state = json.load(saved)


def save() -> None:
    with open(FILE + ".new", "w") as file:
        json.dump(state, file)
        file.flush()
        os.fsync(file.fileno())
    os.replace(FILE + ".new", FILE)
    directory = os.open(".", os.O_RDONLY)
    os.fsync(directory)
    os.close(directory)


def learn(chain: list[Message]) -> None:
    if len(chain) > len(state["chain"]):
        new = chain[len(state["chain"]) :]
        state.update(chain=chain, promised=[0, 0], voted=[0, 0], vote=None)
        save()
        for block in new:
            if "value" in block:
                print("decided", block["key"], "=", block["value"])


def store(chain: list[Message]) -> dict[str, str]:
    """A block without a value is a `get`. It is decided like a `put`, so that it sees all earlier ones."""
    return {block["key"]: block["value"] for block in chain if "value" in block}


def execute(request: Message) -> Message:
    propose(request)
    if "value" in request:
        return {}
    return {"value": store(state["chain"][: state["chain"].index(request)]).get(request["key"])}


def vote(message: Message) -> Message:
    """Handles a message of a proposer. Each carries the chain, so servers catch up."""
    with lock:
        learn(message["chain"])
        is_current = message["chain"] == state["chain"]
        ok = is_current and "ballot" in message and message["ballot"] >= state["promised"]
        if ok:
            state["promised"] = message["ballot"]
            if "block" in message:
                state.update(voted=message["ballot"], vote=message["block"])
            save()
        return {**state, "ok": ok}


def broadcast(message: Message) -> list[Message]:
    """Returns the positive responses, as soon as they are a majority, or after a second."""
    responses: list[Message] = []

    def ask(server: int) -> None:
        try:
            with socket.create_connection(("localhost", 5000 + server), 1) as peer:
                peer.sendall(json.dumps(message).encode() + b"\n")
                response = json.loads(peer.makefile().readline())
        except (OSError, ValueError):
            return
        with lock:
            learn(response["chain"])
        if response["ok"]:
            responses.append(response)

    for server in SERVERS:
        threading.Thread(target=ask, args=(server,), daemon=True).start()
    deadline = time.time() + 1
    while len(responses) < MAJORITY and time.time() < deadline:
        time.sleep(0.01)
    return list(responses)


def propose(block: Message) -> None:
    while block not in state["chain"]:
        with lock:
            chain = state["chain"]
            ballot = state["promised"] = [state["promised"][0] + 1, ME]
            save()
        promises = broadcast({"chain": chain, "ballot": ballot})
        if block not in chain and len(promises) >= MAJORITY:
            chosen = max(promises, key=lambda promise: promise["voted"])["vote"] or block
            if len(broadcast({"chain": chain, "ballot": ballot, "block": chosen})) >= MAJORITY:
                with lock:
                    learn([*chain, chosen])
                threading.Thread(target=announce, daemon=True).start()
                continue
        time.sleep(random.random())


def announce() -> None:
    broadcast({"chain": state["chain"]})


def serve(connection: socket.socket) -> None:
    with connection:
        try:
            message = json.loads(connection.makefile().readline())
            response = execute(message) if "key" in message else vote(message)
            connection.sendall(json.dumps(response).encode() + b"\n")
        except (OSError, ValueError):
            return


def listen(listener: socket.socket) -> None:
    while True:
        threading.Thread(target=serve, args=(listener.accept()[0],), daemon=True).start()


def main() -> None:
    listener = socket.create_server(("localhost", 5000 + ME))
    threading.Thread(target=listen, args=(listener,), daemon=True).start()
    while True:
        command = input()
        if command == "printBlockchain":
            for height, block in enumerate(state["chain"], 1):
                if "value" in block:
                    print(height, "put", block["key"], block["value"])
                else:
                    print(height, "get", block["key"])
        elif command == "printKVStore":
            print(store(state["chain"]))
        elif command == "failProcess":
            return
        else:
            print("unknown command")


main()
