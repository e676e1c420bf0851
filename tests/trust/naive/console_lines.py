"""The lines that are typed at the console of a server or a client, and those that it prints."""

from __future__ import annotations

from node import NO_VALUE, PRECONDITION_FAILED, UNAVAILABLE

TYPE_CHECKING = False
if TYPE_CHECKING:
    from codec import Json

FIELDS = {"put": ("write", "key", "value"), "get": ("read", "key"), "cas": ("cas", "key", "from", "to")}
ERRORS = {NO_VALUE: "no such key", PRECONDITION_FAILED: "other value", UNAVAILABLE: "not the leader"}


def parse_request(line: str) -> Json:
    name, *words = line.split()
    if name not in FIELDS:
        return {"type": "inspect", "part": name}
    kind, *fields = FIELDS[name]
    return {"type": kind, **dict(zip(fields, words))}


def describe_response(request: Json, response: Json) -> str:
    """Repeats the request, because responses may come in any order."""
    words = " ".join(request[field] for field in ("key", "value", "from", "to") if field in request)
    if response["type"] == "error":
        return f"{request['type']} {words}: {ERRORS.get(response['code'], 'gave up')}"
    if response["type"] == "read_ok":
        return f"read {words}: value {response['value']}"
    return f"{request['type']} {words}: done"


def describe_state(response: Json) -> str:
    if "store" in response:
        return "".join(f"entry {key} = {value}\n" for key, value in response["store"]) + "end"
    if "chain" in response:
        return "".join(f"block {block}\n" for block in response["chain"]) + "end"
    return f"role {response.get('role')}"
