"""A single server for the workloads `broadcast` and `g-set`."""
import json
import sys

elements, field = [], "value"
for line in sys.stdin:
    message = json.loads(line)
    request = message["body"]
    answer = {"type": request["type"] + "_ok", "in_reply_to": request["msg_id"]}
    if request["type"] == "topology":
        field = "messages"
    elif request["type"] == "read":
        answer[field] = elements
    elif request["type"] != "init":
        elements.append(request.get("message", request.get("element")))
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": answer}), flush=True)
