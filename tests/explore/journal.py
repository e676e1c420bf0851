"""A store of the node protocol with a log. Its argument selects what it does wrong, or what it is strict about."""

import json
import os
import sys

VARIANT = sys.argv[1]
os.chdir(os.environ["SPLITBRAIN_DATA"])

if VARIANT == "installs":
    if not os.path.exists("installed"):
        with open("installed", "w") as settings:
            settings.write("yes")
    if os.path.getsize("installed") == 0:
        sys.exit("the installation is incomplete")
if VARIANT == "refuses" and os.path.exists("/tmp/had-error"):
    sys.exit("the log may be damaged")
if VARIANT == "erases" and os.path.exists("/tmp/had-error"):
    os.truncate("log", 0)
    os.remove("/tmp/had-error")
    sys.exit("the log was damaged; start again")

log = os.open("log", os.O_RDWR | os.O_CREAT | os.O_APPEND)
with open("log") as old:
    records = [line.strip("\0\n") for line in old]
values = dict(json.loads(record) for record in records if record.startswith("[") and record.endswith("]"))
os.fsync(log)
os.fsync(os.open(".", os.O_RDONLY))


def save(key, value):
    try:
        os.write(log, f"\n{json.dumps([key, value])}\n".encode())
        if VARIANT != "never-syncs":
            os.fsync(log)
    except OSError:
        if VARIANT != "ignores-errors":
            os.close(os.open("/tmp/had-error", os.O_CREAT))
            sys.exit("cannot write the log")
    values[key] = value


for message in map(json.loads, sys.stdin):
    body = message["body"]
    reply = {"type": body["type"] + "_ok"}
    if body["type"] == "write":
        save(body["key"], body["value"])
    elif body["type"] == "read":
        reply = {**reply, "value": values[body["key"]]} if body["key"] in values else {"type": "error", "code": 20}
    reply["in_reply_to"] = body["msg_id"]
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}), flush=True)
