"""A solution of all eight scripts: `server.py WORKLOAD`.

Broadcast and the counter keep a set of entries that only grows. The server that takes an entry sends it to all others,
again and again until they answer. The logs of `kafka` are all on the first server. Nothing survives a restart.
"""
import itertools
import json
import os
import select
import sys
import time

RETRY_SECONDS = 0.5

workload = sys.argv[1]
node, nodes = None, []
numbers = itertools.count(1)
entries = {}  # values or additions, each by its id
unanswered = {}  # by msg_id: a server, and the entry that it may still lack
forwarded = {}  # by msg_id: the request of a client that the first server has yet to answer
logs, committed = {}, {}


def main():
    # `select` does not see what `sys.stdin` has buffered, so the lines are split here.
    rest, retry_at = b"", 0
    while True:
        timeout = max(0, retry_at - time.monotonic()) if unanswered else None
        if select.select([0], [], [], timeout)[0]:
            received = os.read(0, 65536)
            if not received:
                return
            if not unanswered:
                retry_at = time.monotonic() + RETRY_SECONDS
            *lines, rest = (rest + received).split(b"\n")
            for line in lines:
                handle(json.loads(line))
        if time.monotonic() >= retry_at:
            retry_at = time.monotonic() + RETRY_SECONDS
            send_again()


def handle(message):
    body = message["body"]
    kind = body["type"]
    if "in_reply_to" in body:
        take_answer(body)
    elif workload == "kafka" and kind != "init" and node != nodes[0]:
        number = next(numbers)
        forwarded[number] = message
        send(nodes[0], {**body, "msg_id": number})
    else:
        fields = HANDLERS[kind](body) or {}
        reply(message, {"type": kind + "_ok", **fields})


def take_answer(body):
    number = body["in_reply_to"]
    unanswered.pop(number, None)
    if number in forwarded:
        reply(forwarded.pop(number), body)


def reply(request, body):
    send(request["src"], {**body, "in_reply_to": request["body"]["msg_id"]})


def send(dest, body):
    print(json.dumps({"src": node, "dest": dest, "body": body}), flush=True)


def send_again():
    for other, body in unanswered.values():
        send(other, body)


def init(body):
    global node, nodes
    node, nodes = body["node_id"], body["node_ids"]


def new_id():
    return f"{node}-{next(numbers)}"


def spread(entry, value):
    entries[entry] = value
    for other in nodes:
        if other != node:
            body = {"type": "entry", "msg_id": next(numbers), "id": entry, "value": value}
            unanswered[body["msg_id"]] = other, body
            send(other, body)


def take_entry(body):
    entries[body["id"]] = body["value"]


def read(body):
    if workload == "broadcast":
        return {"messages": list(entries.values())}
    return {"value": sum(entries.values())}


def append(body):
    log = logs.setdefault(body["key"], [])
    offset = len(log)
    log.append([offset, body["msg"]])
    return {"offset": offset}


def poll(body):
    return {"msgs": {key: logs.get(key, [])[offset:] for key, offset in body["offsets"].items()}}


def commit_offsets(body):
    for key, offset in body["offsets"].items():
        committed[key] = max(offset, committed.get(key, 0))


def list_committed_offsets(body):
    return {"offsets": {key: committed[key] for key in body["keys"] if key in committed}}


# Each returns the fields of its answer, if that has any.
HANDLERS = {
    "init": init,
    "echo": lambda body: {"echo": body["echo"]},
    "generate": lambda body: {"id": new_id()},
    "topology": lambda body: None,
    "broadcast": lambda body: spread(new_id(), body["message"]),
    "add": lambda body: spread(new_id(), body["delta"]),
    "entry": take_entry,
    "read": read,
    "send": append,
    "poll": poll,
    "commit_offsets": commit_offsets,
    "list_committed_offsets": list_committed_offsets,
}

main()
