"""Runs a store as an ordinary program with sockets: `socket_server.py NAME SERVERS DATA STORE RECORDS [SWITCH...]`.

The arguments after DATA are those of server.py. Servers exchange UDP datagrams. Clients send requests as JSON lines over
TCP, or type them at the console: `put KEY VALUE`, `get KEY`, `cas KEY FROM TO`, `store`, `chain` and `role`.
"""

from __future__ import annotations

import _socket as socket  # The module `socket` is slow to import.
import os
import select
import sys
import time

from codec import decode, encode
from console_lines import describe_response, describe_state, parse_request
from node import REQUESTS, UNAVAILABLE, Node, error
from server import STORES

TYPE_CHECKING = False
if TYPE_CHECKING:
    from codec import Json

PORT = 7000
ELECTION_TIMEOUT_US = 300_000
GIVE_UP_AFTER_S = 8.0
OUTCOME_UNKNOWN = 13
CONSOLE = 0


class Host:
    """Does for a `Node` what `master` does under the node protocol."""

    def __init__(self, server: Node) -> None:
        self.server = server
        self.datagrams = socket.socket(type=socket.SOCK_DGRAM)
        self.datagrams.bind(("", PORT))
        self.listener = socket.socket()
        self.listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self.listener.bind(("", PORT))
        self.listener.listen()
        self.addresses: dict[str, str] = {}
        self.timers: dict[str, float] = {}
        self.unread = {CONSOLE: b""} if os.isatty(CONSOLE) else {}
        # Each request comes from a client of its own, because the store answers only a client's newest one.
        self.requests: dict[str, tuple[int, Json]] = {}
        self.request_count = 0
        self.recorded_state = ""

    def serve(self) -> None:
        self.server.start()
        while True:
            self.perform_outputs()
            timeout = max(min(self.timers.values()) - time.monotonic(), 0) if self.timers else None
            files = [self.datagrams.fileno(), self.listener.fileno(), *self.unread]
            for file in select.select(files, [], [], timeout)[0]:
                self.on_readable(file)
            for name, due in list(self.timers.items()):
                if due <= time.monotonic():
                    del self.timers[name]
                    self.on_timer(name)

    def on_readable(self, file: int) -> None:
        if file == self.datagrams.fileno():
            message = decode(self.datagrams.recv(1 << 16).decode())
            self.server.on_message(message["src"], message["body"])
        elif file == self.listener.fileno():
            self.unread[self.listener._accept()[0]] = b""  # type: ignore[attr-defined]
        elif file in self.unread:
            self.read_lines(file)

    def read_lines(self, file: int) -> None:
        data = os.read(file, 1 << 16)
        if not data:
            # The file stays open, so that a late response cannot reach another client with the same number.
            del self.unread[file]
            return
        *lines, self.unread[file] = (self.unread[file] + data).split(b"\n")
        for line in lines:
            self.on_request(file, parse_request(line.decode()) if file == CONSOLE else decode(line.decode()))

    def on_request(self, file: int, request: Json) -> None:
        if request["type"] not in REQUESTS:
            self.reply(file, request, self.inspect(request["part"]))
        elif self.server.refuses(request):
            self.reply(file, request, error(UNAVAILABLE))
        else:
            self.request_count += 1
            client = f"{self.server.name}.{self.server.incarnation}.{self.request_count}"
            self.requests[client] = (file, request)
            self.timers[client] = time.monotonic() + GIVE_UP_AFTER_S
            self.server.on_request(client, {**request, "session": 1, "msg_id": 1})

    def inspect(self, part: str) -> Json:
        if part == "role":
            return {"type": "inspect_ok", **self.server.status()}
        useless = self.server.useless_dump(part)
        if useless is not None:
            return useless
        if part == "chain":
            return {"type": "inspect_ok", "chain": self.server.chain_as_texts()}
        return {"type": "inspect_ok", "store": sorted(self.server.values().items(), key=str)}

    def on_timer(self, name: str) -> None:
        if name in self.requests:
            self.reply(*self.requests.pop(name), error(OUTCOME_UNKNOWN))
        else:
            self.server.on_message("clock", {"type": "timer", "id": name})

    def perform_outputs(self) -> None:
        outputs = self.server.outputs
        self.server.outputs = []
        for line in outputs:
            message = decode(line)
            self.perform(message["dest"], message["body"], line)
        # The program gets no chance to record its state when the run ends.
        state = repr([self.server.values(), len(self.server.committed_requests()), self.server.status()])
        if state != self.recorded_state:
            self.recorded_state = state
            self.server.record_end()

    def perform(self, dest: str, body: Json, line: str) -> None:
        if dest == "clock":
            self.timers[body["id"]] = time.monotonic() + body["after"] / 1e6
        elif dest == "disk":
            if body["type"] == "sync":
                sync(self.server.log_path)
                sync(os.path.dirname(self.server.log_path))
        elif dest in self.requests:
            self.timers.pop(dest)
            self.reply(*self.requests.pop(dest), body)
        elif dest in self.server.servers:
            if dest not in self.addresses:
                self.addresses[dest] = socket.getaddrinfo(dest.encode(), PORT, socket.AF_INET)[0][4][0]  # type: ignore[assignment]
            self.datagrams.sendto(line.encode(), (self.addresses[dest], PORT))

    def reply(self, file: int, request: Json, response: Json) -> None:
        if file == CONSOLE:
            text = describe_response(request, response) if request["type"] in REQUESTS else describe_state(response)
            print(text, flush=True)
        elif file in self.unread:
            os.write(file, encode(response).encode())


def sync(path: str) -> None:
    file = os.open(path, os.O_RDONLY)
    os.fsync(file)
    os.close(file)


def main() -> None:
    name, servers, os.environ["SPLITBRAIN_DATA"], store, records, *switches = sys.argv[1:]
    init = {
        "node_id": name,
        "node_ids": servers.split(","),
        "incarnation": time.time_ns() // 1000,
        "seed": int.from_bytes(os.urandom(4), "big"),
        "timeouts": {"election": ELECTION_TIMEOUT_US},
    }
    Host(STORES[store](init, records, set(switches))).serve()


if __name__ == "__main__":
    main()
