"""A node for `txn-rw-register` that commits locally and then copies its writes to the other nodes."""

import json
import sys

nodes, store = [], {}
for message in map(json.loads, sys.stdin):
    node, body = message["dest"], message["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body.get("msg_id")}
    if body["type"] == "copy":
        store.update(body["writes"])
        continue
    if body["type"] == "init":
        nodes = [other for other in body["node_ids"] if other != node]
    else:
        reply["txn"], writes = [], []
        for operation, key, value in body["txn"]:
            if operation == "w":
                store[key] = value
                writes.append([key, value])
            reply["txn"].append([operation, key, store.get(key)])
        for other in nodes if writes else []:
            print(json.dumps({"src": node, "dest": other, "body": {"type": "copy", "writes": writes}}))
    print(json.dumps({"src": node, "dest": message["src"], "body": reply}), flush=True)
