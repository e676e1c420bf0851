"""What both stores need from the node protocol: steps, messages, timers, a log on disk, reports and inspection.

A node also keeps records for the oracle, outside the simulated disk, so that no crash loses them.
The log has no checksums, because the generated scripts damage no disk.
"""

from __future__ import annotations

import os
import sys

from codec import decode, encode, fingerprint

TYPE_CHECKING = False
if TYPE_CHECKING:
    from codec import Json

NOT_SUPPORTED = 10
UNAVAILABLE = 11
MALFORMED_REQUEST = 12
NO_VALUE = 20
PRECONDITION_FAILED = 22
MISSING_DEPENDENCY = 1001

REQUESTS = ("read", "write", "cas")


def error(code: int) -> Json:
    return {"type": "error", "code": code}


def position(request: Json) -> tuple[int, int]:
    """Orders the requests of one client. Those of a workload have no session."""
    return (request.get("session", 0), request["msg_id"])


class Node:
    """A server without its store. A subclass supplies the methods that raise NotImplementedError."""

    def __init__(self, init: Json, records: str, switches: set[str]) -> None:
        self.name: str = init["node_id"]
        self.servers: list[str] = init["node_ids"]
        self.incarnation: int = init["incarnation"]
        self.seed: int = init["seed"]
        self.timeout_us: int = init["timeouts"]["election"]
        self.switches = switches
        self.log_path = os.path.join(os.environ["SPLITBRAIN_DATA"], "log")
        self.records_path = os.path.join(records, f"{self.name}.jsonl")
        self.has_restarted = os.path.exists(self.log_path)
        self.outputs: list[str] = []
        self.reported: Json = {}

    def start(self) -> None:
        """Recovers from the log, and sets the first timers."""
        raise NotImplementedError

    def on_request(self, client: str, request: Json) -> None:
        raise NotImplementedError

    def on_message(self, sender: str, body: Json) -> None:
        """Handles a timer, a control message, or a message from another server."""
        raise NotImplementedError

    def values(self) -> dict[str, str]:
        raise NotImplementedError

    def status(self) -> Json:
        """The fields of `state` other than the digest."""
        raise NotImplementedError

    def chain(self) -> list[Json] | None:
        """The committed blocks, if the store has any."""
        return None

    def committed_requests(self) -> list[tuple[str, Json]]:
        """What the blocks of the chain are made from, each with its client."""
        return []

    def chain_as_texts(self) -> list[str]:
        fields = ("type", "key", "value", "from", "to")
        requests = [request for _, request in self.committed_requests()]
        return [" ".join(str(request[field]) for field in fields if field in request) for request in requests]

    def refuses(self, request: Json) -> bool:
        """Whether this server would not execute a request now."""
        return False

    def handle(self, message: Json) -> None:
        body = message["body"]
        if body["type"] == "init":
            self.send("master", {"type": "init_ok", "in_reply_to": body["msg_id"], "lockstep": 1})
            self.start()
        elif body["type"] == "inspect":
            self.send("master", {**self.inspect(body["part"], body["skip"]), "in_reply_to": body["msg_id"]})
        elif body["type"] == "members":
            self.servers = body["servers"]
        elif body["type"] in REQUESTS and not str(body["key"]).isalnum():
            # Like a store with a file for each key.
            self.respond(message["src"], body, error(MALFORMED_REQUEST))
        elif body["type"] in REQUESTS:
            self.on_request(message["src"], body)
        else:
            self.on_message(message["src"], body)
        if "step" in message:
            self.end_step(message["step"])
        sys.stdout.write("".join(self.outputs))
        sys.stdout.flush()
        self.outputs.clear()

    def has(self, switch: str) -> bool:
        return switch in self.switches

    def peers(self) -> list[str]:
        return [server for server in self.servers if server != self.name]

    def send(self, dest: str, body: Json) -> None:
        self.outputs.append(encode({"src": self.name, "dest": dest, "body": body}))

    def respond(self, client: str, request: Json, response: Json) -> None:
        if request["type"] == "read" and response["type"] == "read_ok":
            code = self.read_error()
            if self.has("drops-other-keys") and len(request["key"]) > 1:
                code = NO_VALUE
            response = response if code is None else error(code)
        self.record({"kind": "response", "client": client, "request": request, "response": response})
        self.send(client, {**response, "in_reply_to": request["msg_id"]})

    def read_error(self) -> int | None:
        """The error with which a bug replaces every value that is read."""
        if self.has_restarted and self.has("refuses-reads"):
            return UNAVAILABLE
        return NO_VALUE if self.has_restarted and self.has("forgets-index") else None

    def set_timer(self, name: str, after_us: int) -> None:
        self.send("clock", {"type": "set_timer", "id": name, "after": after_us})

    def persist(self, entry: Json) -> None:
        if self.has("no-persistence"):
            return
        with open(self.log_path, "ab") as log:
            log.write(encode(entry).encode())
            length = log.tell()
        self.send("disk", {"type": "append", "file": "log", "length": length})
        if not self.has("no-sync"):
            self.send("disk", {"type": "sync", "file": "log"})

    def read_log(self) -> list[Json]:
        if not os.path.exists(self.log_path):
            return []
        with open(self.log_path, "rb") as log:
            lines = log.readlines()
        if lines and not lines[-1].endswith(b"\n"):
            # A crash has torn this record.
            lines.pop()
            length = sum(map(len, lines))
            os.truncate(self.log_path, length)
            self.send("disk", {"type": "truncate", "file": "log", "length": length})
        return [decode(line.decode()) for line in lines]

    def inspect(self, part: str, skip: int) -> Json:
        if not self.has("inspect"):
            return error(NOT_SUPPORTED)
        useless = self.useless_dump(part)
        if useless is not None:
            return useless
        if part == "store":
            return {"type": "inspect_ok", "store": sorted(self.values().items())[skip:]}
        chain = self.chain() if part == "chain" else None
        if chain is None:
            return error(NOT_SUPPORTED)
        return {"type": "inspect_ok", "chain": chain[skip:]}

    def useless_dump(self, part: str) -> Json | None:
        if self.has("error-as-dump") and part == "store":
            return {"type": "inspect_ok", "store": [["error", "connection refused"]]}
        if (self.has("error-as-dump") or self.has("empty-dump")) and part in ("store", "chain"):
            return {"type": "inspect_ok", part: []}
        return None

    def digest(self) -> str:
        if self.has("constant-digest"):
            return "0" * 32
        text = repr(sorted(self.values().items(), key=str))
        return f"{fingerprint(text):032x}"

    def end_step(self, step: int) -> None:
        state = self.status()
        if self.has("digest"):
            state["digest"] = self.digest()
        changed = {field: value for field, value in state.items() if self.reported.get(field) != value}
        self.reported = state
        self.send("clock", {"type": "done", "step": step, "state": changed})

    def record(self, entry: Json) -> None:
        with open(self.records_path, "a", encoding="utf-8") as records:
            records.write(encode({**entry, "server": self.name}))

    def record_end(self) -> None:
        """Records the state in which the run leaves this server. A dead server records none."""
        state = {"store": self.values(), "chain": self.committed_requests(), "digest": self.digest()}
        self.record({"kind": "end", "read_error": self.read_error(), **state, **self.status()})
