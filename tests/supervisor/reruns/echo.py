# An echo server that runs `counter` for its fifth message. Its responses have the count.
import json
import subprocess
import sys

rounds = ""
for number, line in enumerate(sys.stdin, 1):
    message = json.loads(line)
    if number == 5:
        rounds = subprocess.check_output("./counter", text=True)
    body = message["body"]
    body.update(type=body["type"] + "_ok", in_reply_to=body.pop("msg_id"), rounds=rounds)
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}))
