"""A driver that keeps its store in memory, logs each request, and misbehaves if a file in /tmp says so."""

import json
import os
import sys
import time

store = {}
for line in sys.stdin:
    request = json.loads(line)["body"]
    kind = request["type"]
    if kind == "init":
        continue
    with open("/tmp/requests", "a") as log:
        print(kind, *sys.argv[1:], file=log)
    if os.path.exists("/tmp/exit"):
        sys.exit("the library has failed")
    if os.path.exists("/tmp/hang"):
        os.remove("/tmp/hang")
        time.sleep(1_000_000)
    if os.path.exists("/tmp/slow"):
        time.sleep(0.7)
    reply = {"type": kind + "_ok", "in_reply_to": request["msg_id"]}
    key = request["key"]
    if os.path.exists("/tmp/refuse"):
        reply.update(type="error", code=11, text="no connection")
    elif kind == "write":
        store[key] = request["value"]
    elif key not in store:
        reply.update(type="error", code=20)
    elif kind == "read":
        reply["value"] = store[key]
    elif store[key] != request["from"]:
        reply.update(type="error", code=22)
    else:
        store[key] = request["to"]
    print(json.dumps({"body": reply}), flush=True)
