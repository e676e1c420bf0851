"""The state machine that the consensus store replicates: the values, each client's last response, and the chain.

It applies a request once, however often the log contains it. It knows nothing of replication or of the disk.
"""

from __future__ import annotations

from node import NO_VALUE, PRECONDITION_FAILED, error, position

TYPE_CHECKING = False
if TYPE_CHECKING:
    from codec import Json


class Machine:
    def __init__(self, switches: set[str]) -> None:
        self.switches = switches
        self.values: dict[str, str] = {}
        self.applied: list[tuple[str, Json]] = []
        self.positions: dict[str, tuple[int, int]] = {}
        self.responses: dict[str, Json] = {}

    def has_applied(self, client: str, request: Json) -> bool:
        """Whether this request of the client, or a newer one, has been applied."""
        if "applies-retries-twice" in self.switches:
            return False
        return position(request) <= self.positions.get(client, (0, 0))

    def response_to(self, client: str, request: Json) -> Json | None:
        """The response to the client's newest request. An older one has none."""
        if position(request) != self.positions.get(client):
            return None
        return self.responses[client]

    def apply(self, client: str, request: Json, is_leader: bool) -> None:
        if self.has_applied(client, request):
            return
        self.applied.append((client, request))
        self.positions[client] = position(request)
        if request["type"] == "read":
            self.responses[client] = self.read(request["key"])
        elif request["type"] == "write":
            self.responses[client] = self.write(request)
        else:
            self.responses[client] = self.compare_and_set(request, is_leader)

    def read(self, key: str) -> Json:
        if key not in self.values:
            return error(NO_VALUE)
        return {"type": "read_ok", "value": self.values[key]}

    def write(self, request: Json) -> Json:
        if "stores-nothing" not in self.switches:
            self.values[request["key"]] = request["value"]
        return {"type": "write_ok"}

    def compare_and_set(self, request: Json, is_leader: bool) -> Json:
        key = request["key"]
        if key not in self.values:
            return error(NO_VALUE)
        if self.values[key] != request["from"] and "cas-always-succeeds" not in self.switches:
            return error(PRECONDITION_FAILED)
        if is_leader or "followers-skip-cas" not in self.switches:
            self.values[key] = request["to"]
        return {"type": "cas_ok"}

    def chain(self) -> list[Json]:
        blocks: list[Json] = []
        previous = None
        for client, request in self.applied:
            operation = describe(request)
            nonce = find_nonce(operation) if "proof-of-work" in self.switches else 0
            block: Json = {
                "height": len(blocks) + 1,
                "operation": operation,
                "client": client,
                "request": request["msg_id"],
                "nonce": nonce,
                "previous": previous,
                "hash": sha256(f"{operation}{nonce}{previous}"),
            }
            blocks.append(block)
            previous = block["hash"]
        return blocks


def describe(request: Json) -> str:
    if request["type"] == "read":
        return f"get {request['key']}"
    if request["type"] == "write":
        return f"put {request['key']} {request['value']}"
    return f"cas {request['key']} {request['from']} {request['to']}"


def find_nonce(operation: str) -> int:
    nonce = 0
    while sha256(f"{operation}{nonce}")[-1] not in "012":
        nonce += 1
    return nonce


def sha256(text: str) -> str:
    import hashlib  # Only an inspection of the chain pays for this import.

    return hashlib.sha256(text.encode()).hexdigest()
