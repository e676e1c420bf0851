"""A right solution with a thread for each request, and calls to other servers that block until they are answered."""
import itertools, json, queue, sys, threading

RETRY_SECONDS = 0.5

workload = sys.argv[1]
node, nodes = None, []
lock, output_lock = threading.Lock(), threading.Lock()
numbers = itertools.count(1)
answers, entries, logs, committed = {}, {}, {}, {}


def start(function, *arguments):
    threading.Thread(target=function, args=arguments, daemon=True).start()


def send(dest, body):
    with output_lock:
        print(json.dumps({"src": node, "dest": dest, "body": body}), flush=True)


def call(dest, body, retry_seconds):
    number = next(numbers)
    answers[number] = queue.SimpleQueue()
    while True:
        send(dest, {**body, "msg_id": number})
        try:
            return answers[number].get(timeout=retry_seconds)
        except queue.Empty:
            continue


def execute(kind, body):
    if kind == "echo":
        return {"echo": body["echo"]}
    if kind == "generate":
        return {"id": f"{node}-{next(numbers)}"}
    if kind == "read":
        return {"messages": list(entries.values())} if workload == "broadcast" else {"value": sum(entries.values())}
    if kind == "send":
        logs.setdefault(body["key"], []).append(body["msg"])
        return {"offset": len(logs[body["key"]]) - 1}
    if kind == "poll":
        return {"msgs": {key: list(enumerate(logs.get(key, [])))[first:] for key, first in body["offsets"].items()}}
    if kind == "list_committed_offsets":
        return {"offsets": {key: committed[key] for key in body["keys"] if key in committed}}
    if kind == "commit_offsets":
        committed.update({key: max(offset, committed.get(key, 0)) for key, offset in body["offsets"].items()})
    elif kind == "entry":
        entries[body["id"]] = body["value"]
    elif kind in ("broadcast", "add"):
        entry = {"type": "entry", "id": f"{node}-{next(numbers)}", "value": body.get("message", body.get("delta"))}
        execute("entry", entry)
        for other in nodes:
            if other != node:
                start(call, other, entry, RETRY_SECONDS)
    return {}


def handle(src, body):
    kind = body["type"]
    if workload == "kafka" and kind != "init" and node != nodes[0]:
        # Sent only once, because a second `send` would append the message twice.
        fields = call(nodes[0], body, None)
    else:
        with lock:
            fields = execute(kind, body)
    send(src, {**fields, "type": kind + "_ok", "in_reply_to": body["msg_id"]})


for message in map(json.loads, sys.stdin):
    body = message["body"]
    if body["type"] == "init":
        node, nodes = body["node_id"], body["node_ids"]
    if "in_reply_to" in body:
        answers[body["in_reply_to"]].put(body)
    else:
        start(handle, message["src"], body)
