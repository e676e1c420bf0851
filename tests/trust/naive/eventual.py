"""An eventually consistent store: any server accepts a write, and the write with the greatest stamp wins.

Without a bug from bugs.py it is correct. A write is sent to the other servers once. They get what they have missed in
the rounds of `stabilize`. That command needs digests, so a server that reports none gossips its store on a timer.
"""

from __future__ import annotations

from node import MISSING_DEPENDENCY, NO_VALUE, NOT_SUPPORTED, Node, error, position

TYPE_CHECKING = False
if TYPE_CHECKING:
    from codec import Json


def rank(stamp: Json) -> tuple[int, int, int]:
    return (stamp["clock"], int(stamp["server"][1:]), stamp["incarnation"])


class EventualServer(Node):
    """A write is an object with a `key`, a `value` and a `stamp`."""

    def __init__(self, init: Json, records: str, switches: set[str]) -> None:
        super().__init__(init, records, switches)
        self.writes: dict[str, Json] = {}
        self.clock = 0
        self.positions: dict[str, tuple[int, int]] = {}
        self.responses: dict[str, Json] = {}
        self.round: Json = {"round": None}
        self.awaited_children: set[str] = set()

    def start(self) -> None:
        log = self.read_log()
        if self.has("drops-last-entry"):
            del log[-1:]
        for saved in log:
            self.store(saved["write"])
            if "request" in saved:
                self.remember(saved["client"], saved["request"], self.acknowledgment(saved["write"]))
        if not self.has("digest"):
            self.set_timer("gossip", self.timeout_us)

    def values(self) -> dict[str, str]:
        return {key: write["value"] for key, write in self.writes.items()}

    def status(self) -> Json:
        return {}

    # Clients

    def on_request(self, client: str, request: Json) -> None:
        newest = self.positions.get(client, (0, 0))
        if position(request) > newest or self.has("applies-retries-twice"):
            self.remember(client, request, self.execute(client, request))
        elif position(request) < newest:
            return
        self.respond(client, request, self.responses[client])

    def remember(self, client: str, request: Json, response: Json) -> None:
        self.positions[client] = position(request)
        self.responses[client] = response

    def execute(self, client: str, request: Json) -> Json:
        if request["type"] == "read":
            return self.read(request)
        if request["type"] == "write":
            return self.write(client, request)
        return error(NOT_SUPPORTED)

    def read(self, request: Json) -> Json:
        write = self.writes.get(request["key"])
        after = None if self.has("ignores-after") else request.get("after")
        if write is None:
            return error(MISSING_DEPENDENCY if after else NO_VALUE)
        if after and rank(write["stamp"]) < rank(after):
            return error(MISSING_DEPENDENCY)
        return self.stamped({"type": "read_ok", "value": write["value"]}, write)

    def write(self, client: str, request: Json) -> Json:
        if not self.has("ignores-client-clock"):
            self.clock = max(self.clock, request.get("clock", 0))
        self.clock += 1
        stamp = {"clock": self.clock, "server": self.name, "incarnation": self.incarnation}
        write = {"key": request["key"], "value": request["value"], "stamp": stamp}
        self.persist({"write": write, "client": client, "request": request})
        self.store(write)
        for peer in self.peers():
            self.send(peer, {"type": "copy", "writes": [write]})
        return self.acknowledgment(write)

    def acknowledgment(self, write: Json) -> Json:
        return self.stamped({"type": "write_ok"}, write)

    def stamped(self, response: Json, write: Json) -> Json:
        if not self.has("stamps"):
            return response
        return {**response, "stamp": write["stamp"]}

    def store(self, write: Json) -> None:
        self.clock = max(self.clock, write["stamp"]["clock"])
        if not self.has("stores-nothing"):
            self.writes[write["key"]] = write

    # Other servers

    def on_message(self, sender: str, body: Json) -> None:
        if body["type"] == "copy":
            self.merge(body["writes"])
        elif self.has("no-catch-up"):
            return
        elif body["type"] == "timer":
            self.send_store(self.peers(), {"type": "copy"})
            self.set_timer("gossip", self.timeout_us)
        elif body["type"] == "stabilize":
            self.round = body
            self.awaited_children = set(body["children"])
            self.continue_round()
        elif body["type"] in ("up", "down"):
            self.on_store_of_round(sender, body)

    def merge(self, writes: list[Json]) -> None:
        for write in writes:
            own = self.writes.get(write["key"])
            if own is None or self.replaces(write, own):
                self.persist({"write": write})
                self.store(write)

    def replaces(self, write: Json, own: Json) -> bool:
        if self.has("merge-overwrites"):
            return write != own
        if self.has("merge-only-adds"):
            return False
        if self.has("ties-unbroken"):
            return bool(write["stamp"]["clock"] > own["stamp"]["clock"])
        return rank(write["stamp"]) > rank(own["stamp"])

    def on_store_of_round(self, sender: str, body: Json) -> None:
        self.merge(body["writes"])
        if body["round"] != self.round["round"]:
            return
        if body["type"] == "down":
            self.send_store(self.round["children"], {"type": "down", "round": body["round"]})
        elif sender in self.awaited_children:
            self.awaited_children.remove(sender)
            self.continue_round()

    def continue_round(self) -> None:
        if self.awaited_children:
            return
        if self.round["parent"] is None:
            self.send_store(self.round["children"], {"type": "down", "round": self.round["round"]})
        else:
            self.send_store([self.round["parent"]], {"type": "up", "round": self.round["round"]})

    def send_store(self, recipients: list[str], body: Json) -> None:
        for recipient in recipients:
            self.send(recipient, {**body, "writes": list(self.writes.values())})
