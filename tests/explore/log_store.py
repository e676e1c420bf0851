"""A Maelstrom server for `workload durable` that appends writes to a log: `log_store.py syncs|never-syncs|syncs-late`."""

import json
import os
import sys

MODE, DATA = sys.argv[1], os.environ["SPLITBRAIN_DATA"]
with open(os.path.join(DATA, "log"), "a+b", buffering=0) as log:
    log.seek(0)
    text = log.read()
    # A power loss may leave a part of the last line.
    text = text[: text.rfind(b"\n") + 1]
    log.truncate(len(text))
    os.fsync(log.fileno())
    values = dict(map(json.loads, text.splitlines()))
    for message in map(json.loads, sys.stdin):
        body = message["body"]
        answer = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
        if body["type"] == "write":
            values[body["key"]] = body["value"]
            log.write(json.dumps([body["key"], body["value"]]).encode() + b"\n")
            if MODE == "syncs":
                os.fsync(log.fileno())
        elif body["type"] == "read":
            answer.update({"value": values[body["key"]]} if body["key"] in values else {"type": "error", "code": 20})
        print(json.dumps({"src": message["dest"], "dest": message["src"], "body": answer}), flush=True)
        if MODE == "syncs-late":
            os.fsync(log.fileno())
