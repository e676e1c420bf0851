"""A server for Maelstrom that answers every message with 50 messages to the other server."""

import json
import sys

for message in map(json.loads, sys.stdin):
    node, body = message["dest"], message["body"]
    if body["type"] == "init":
        reply = {"type": "init_ok", "in_reply_to": body["msg_id"]}
        print(json.dumps({"src": node, "dest": message["src"], "body": reply}), flush=True)
    else:
        # The 2,000 messages that make a storm stay a little below an output limit of 1 MB.
        gossip = {"src": node, "dest": "n1" if node == "n0" else "n0", "body": {"type": "gossip", "pad": "." * 350}}
        print("\n".join([json.dumps(gossip)] * 50), flush=True)
