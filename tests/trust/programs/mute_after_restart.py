"""A key-value server for Maelstrom that responds only to `init` once it has been restarted."""

import json
import os
import sys
from pathlib import Path

mark = Path(os.environ["SPLITBRAIN_DATA"], "started")
is_mute = mark.exists()
mark.touch()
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
