# An echo server that runs `counter` for its fifth message. The ids of its responses depend on the count.
import json
import subprocess
import sys

rounds = 0
for number, line in enumerate(sys.stdin, 1):
    message = json.loads(line)
    if number == 5:
        rounds = int(subprocess.check_output("./counter").split()[1])
    body = message["body"]
    body.update(type=body["type"] + "_ok", in_reply_to=body.pop("msg_id"), msg_id=rounds + number)
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}))
