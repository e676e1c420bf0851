"""A key-value server for Maelstrom that responds only to `init` once it has been restarted."""

import json
import os
import sys

mark = os.path.join(os.environ["SPLITBRAIN_DATA"], "started")
is_mute = os.path.exists(mark)
open(mark, "w").close()
store = {}
for message in map(json.loads, sys.stdin):
    body = message["body"]
    if is_mute and body["type"] != "init":
        continue
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "write":
        store[body["key"]] = body["value"]
    if body["type"] == "read":
        reply["value"] = store[body["key"]]
    if body["type"] == "echo":
        reply["echo"] = body["echo"]
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}), flush=True)
