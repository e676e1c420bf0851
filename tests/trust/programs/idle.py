"""A server for Maelstrom that does no work of its own: `idle.py MODE`.

- `errors` answers every request with "temporarily unavailable".
- `empty` answers reads as if it were empty, and other requests with that error.
- `probe` answers with its clock, and with the starts that its data directory has seen.
- The name of a service forwards every request to that service.
"""

import json
import os
import sys
import time

MODE = sys.argv[1]
EMPTY = {"broadcast": {"messages": []}, "g-set": {"value": []}, "counter": {"value": 0}}


def send(source, destination, body):
    print(json.dumps({"src": source, "dest": destination, "body": body}), flush=True)


def answer(body):
    kind = body["type"]
    if kind in ("init", "topology"):
        return {"type": kind + "_ok"}
    if MODE == "probe":
        return {"type": "probe_ok", "starts": os.path.getsize(starts), "minutes": int(time.monotonic() - began) // 60}
    if MODE == "empty" and kind == "read" and "key" not in body:
        return {"type": "read_ok", **EMPTY[sys.argv[2]]}
    return {"type": "error", "code": int(sys.argv[2]) if MODE == "errors" and sys.argv[2:] else 11}


began = time.monotonic()
starts = os.path.join(os.environ["SPLITBRAIN_DATA"], "starts")
with open(starts, "a") as file:
    file.write(".")
forwarded = {}
for number, message in enumerate(map(json.loads, sys.stdin)):
    body = message["body"]
    if "in_reply_to" in body:
        request = forwarded.pop(body["in_reply_to"])
        send(message["dest"], request["src"], {**body, "in_reply_to": request["body"]["msg_id"]})
    elif "-" in MODE and body["type"] != "init":
        forwarded[number] = message
        send(message["dest"], MODE, {**body, "msg_id": number})
    else:
        send(message["dest"], message["src"], {**answer(body), "in_reply_to": body["msg_id"]})
