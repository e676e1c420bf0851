"""A server that copies each write to its peers once, and keeps its data only in memory.

Its arguments switch on bugs, or hide a part of its state.
"""

import hashlib
import json
import sys

SWITCHES = sys.argv[1:]
log = []
peers = []
has_restarted = False


def send(destination, **body):
    print(json.dumps({"src": message["dest"], "dest": destination, "body": body}), flush=True)


def store():
    is_empty = "stores-nothing" in SWITCHES or ("skips-copies" in SWITCHES and message["dest"] == "s3")
    return {} if is_empty else dict(log)


def inspect(part):
    if part == "store" and "hides-store" not in SWITCHES:
        if "shows-empty-store" in SWITCHES:
            return {"type": "inspect_ok", "store": []}
        mark = "@" + message["dest"] if "shows-versions" in SWITCHES else ""
        return {"type": "inspect_ok", "store": [[key, value + mark] for key, value in sorted(store().items())]}
    if part == "chain" and "shows-chain" in SWITCHES:
        common = {"client": "c1", "request": 1, "nonce": 0, "previous": None, "hash": "0" * 64}
        blocks = [{"height": index + 1, "operation": f"put {k} {v}", **common} for index, (k, v) in enumerate(log)]
        # The order of later writes differs between servers, which would hide the other bug behind a fork.
        return {"type": "inspect_ok", "chain": blocks[:1] if "skips-copies" in SWITCHES else blocks}
    return {"type": "error", "code": 10}


def respond(body):
    global peers, has_restarted
    kind = body["type"]
    if kind == "init":
        peers = body["node_ids"]
        has_restarted = body["incarnation"] > 0
        return {"type": "init_ok", "lockstep": 1}
    if kind == "members":
        peers = body["servers"]
    if kind in ("write", "copy"):
        log.append((body["key"], body["value"]))
    if kind == "write":
        for peer in peers:
            if peer != message["dest"]:
                send(peer, type="copy", key=body["key"], value=body["value"])
        return {"type": "write_ok"}
    if kind == "read" and "refuses-reads" in SWITCHES:
        return {"type": "error", "code": 1001}
    if kind == "read" and "s3-does-not-serve" in SWITCHES and message["dest"] == "s3":
        return {"type": "error", "code": 11}
    if kind == "read" and "fails-reads" in SWITCHES:
        return {"type": "error", "code": 13}
    if kind == "read" and "lacks-reads" in SWITCHES:
        return {"type": "error", "code": 10}
    if kind == "read":
        value = None if "has-no-index" in SWITCHES else store().get(body["key"])
        return {"type": "error", "code": 20} if value is None else {"type": "read_ok", "value": value}
    return inspect(body.get("part"))


def state():
    content = "" if "constant-digest" in SWITCHES else repr(sorted(store().items()))
    reported = {} if "hides-digest" in SWITCHES else {"digest": hashlib.md5(content.encode()).hexdigest()}
    if "leads-after-restart" in SWITCHES:
        reported.update(role="leader" if message["dest"] == "s1" or has_restarted else "follower", term=1)
    return reported


for message in map(json.loads, sys.stdin):
    response = respond(message["body"])
    if "msg_id" in message["body"]:
        send(message["src"], in_reply_to=message["body"]["msg_id"], **response)
    if "step" in message:
        send("clock", type="done", step=message["step"], state=state())
