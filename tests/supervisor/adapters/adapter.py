"""Misbehaves as a request says, and connects to its server for workloads. Usage: adapter.py SERVER DATA [FLAG]"""

import json
import os
import socket
import sys
import time

for count, message in enumerate(map(json.loads, sys.stdin), start=1):
    request = message["body"]
    reply = {"type": request["type"] + "_ok", "in_reply_to": request["msg_id"]}
    if request["type"] == "init":
        servers, started = request["node_ids"], time.monotonic()
    elif request["type"] == "who":
        reply |= {"server": sys.argv[1], "host": socket.gethostname(), "servers": servers, "lines": count}
    elif request["type"] == "hang":
        time.sleep(1000)
    elif request["type"] == "die":
        raise ValueError("no such table")
    elif request["type"] == "print":
        print(request["text"])
    elif request["type"] in ("add", "read"):
        socket.create_connection((sys.argv[1], 80)).close()
        reply["value"] = []
    elif request["type"] == "echo":
        with open(os.path.join(sys.argv[2], "asked"), "a") as file:
            print(sys.argv[1], file=file)
        if "--stale" in sys.argv and time.monotonic() > started + 5:
            raise ConnectionResetError("idle for too long")
        if "--wedged" in sys.argv and os.path.getsize(file.name) > 6:
            raise TimeoutError("no leader")
        socket.create_connection((sys.argv[1], 80)).close()
        reply["echo"] = request["echo"]
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}))
