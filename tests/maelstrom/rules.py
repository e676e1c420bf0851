"""A server for each workload of Maelstrom, on one node. Usage: rules.py WORKLOAD [VARIANT]

A variant breaks one of Maelstrom's rules, or does something unusual that they allow.
"""

import json
import sys
import time

workload, variant = sys.argv[1], (sys.argv[2:] + [""])[0]
elements, store, logs, committed = [], {}, {}, {}
count = 0


def sometimes(name):
    return variant == name and count % 3 == 0


def error(code):
    return {"type": "error", "code": code}


def echo(body):
    if sometimes("error"):
        return error(13)
    return {"echo": "other" if sometimes("changes") else body["echo"]}


def generate(_):
    ids = {"large": 2**100 + count, "fractions": 946684800 + count / 7, "repeats": count % 9, "zeros": 0.0}
    return {"id": -0.0 if sometimes("zeros") else ids.get(variant, count)}


def topology(_):
    return error(10) if variant == "no-topology" else {}


def add(body):
    if variant == "refuses":
        return error(11)
    if not sometimes("loses"):
        elements.append(body.get("message", body.get("element", body.get("delta"))))
    return {}


def read(body):
    if workload == "lin-kv":
        return {"value": store[body["key"]]} if body["key"] in store else error(20)
    if workload.endswith("counter"):
        return {"value": float(sum(elements)) if variant == "float" else sum(elements)}
    return {"messages" if workload == "broadcast" else "value": {} if variant == "object" else elements}


def write(body):
    if variant == "slow":
        time.sleep(2)
    if not sometimes("loses"):
        store[body["key"]] = body["value"]
    return {}


def cas(body):
    if variant == "no-cas":
        return error(10)
    if store.get(body["key"]) != body["from"] and variant != "ignores-from":
        return error(22 if body["key"] in store else 20)
    store[body["key"]] = body["to"]
    return {}


def txn(body):
    before, done = dict(store), []
    for step, key, value in body["txn"]:
        if step != "r":
            store[key] = [*store.get(key, []), value] if step == "append" else value
        found = (before if variant == "misses-own-writes" else store).get(key)
        if variant == "reverses" and found:
            found = found[::-1]
        done.append([step, key, found if step == "r" else value])
    if sometimes("loses"):
        store.clear()
        store.update(before)
    if sometimes("aborts-late"):
        return error(30)
    return {"txn": [[*step, 0] for step in done] if variant == "long-steps" else done}


def send(body):
    log = logs.setdefault(body["key"], {})
    offset = {"sparse": 3 * len(log), "descends": 99 - len(log), "one-offset": 0}.get(variant, len(log))
    log[offset] = None if sometimes("loses") else body["msg"]
    if sometimes("duplicates"):
        log[offset + 1] = body["msg"]
    return error(11) if sometimes("rejects-late") else {"offset": offset}


def poll(body):
    if variant == "fails-at-the-end" and time.monotonic() - start > 6:
        return error(11)
    if sometimes("empty-polls"):
        return {"msgs": {}}
    found = {}
    for key, first in body["offsets"].items():
        stored = sorted(logs.get(key, {}).items())
        first = 0 if sometimes("rewinds") else first
        messages = [pair for pair in stored if pair[0] >= first and pair[1] is not None]
        found[key] = (messages[1:] if sometimes("skips") else messages)[:2]
    return {"msgs": found}


def commit_offsets(body):
    committed.update(body["offsets"])
    return {}


def list_committed_offsets(body):
    missing = {"null-offsets": None, "negative-offsets": -1}.get(variant, 0)
    return {"offsets": {key: committed.get(key, missing) for key in body["keys"]}}


def respond(message):
    body = message["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    envelope = {"src": message["dest"], "dest": message["src"], "body": reply}
    if body["type"] != "init":
        reply.update(globals()[{"broadcast": "add"}.get(body["type"], body["type"])](body))
        faults = {"null-msg-id": {"msg_id": None}, "extra-field": {"note": 1}, "wrong-type": {"type": "ok"}}
        reply.update(faults.get(variant, {}))
        envelope.update({"extra-envelope": {"hops": 1}, "keeps-id": {"id": message["id"]}}.get(variant, {}))
        if variant == "untyped":
            print(json.dumps({"src": message["dest"], "dest": message["dest"], "body": {"gossip": [count]}}))
    if not sometimes("drops"):
        print(json.dumps(envelope), flush=True)


start = time.monotonic()
for line in sys.stdin:
    message = json.loads(line)
    if message["src"] != message["dest"]:
        count += 1
        respond(message)
