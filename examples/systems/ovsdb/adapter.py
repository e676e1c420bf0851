"""An adapter for clustered OVSDB. Any error ends it, so that the outcome counts as unknown."""

import json
import subprocess
import sys
import uuid
from typing import Any

Json = dict[str, Any]
CLIENT = ["ovsdb-client", "--no-leader-only", "transact", "tcp:127.0.0.1:6641"]


def transact(database: str, *operations: Json) -> list[Json]:
    results: list[Json] = json.loads(subprocess.check_output([*CLIENT, json.dumps([database, *operations])]))
    if any("error" in result for result in results if result):
        sys.exit(str(results))
    return results


def perform(request: Json) -> Json:
    if request.get("part") == "role":
        [status] = transact("_Server", {"op": "select", "table": "Database", "where": [["name", "==", "kv"]]})
        return {"role": "leader" if status["rows"][0]["leader"] else "follower"}
    if request.get("part") == "store":
        [keys] = transact("kv", {"op": "select", "table": "keys", "where": []})
        return {"store": [[json.loads(row["key"]), json.loads(row["value"])] for row in keys["rows"]]}
    key, old, new = map(json.dumps, (request["key"], request.get("from"), request.get("to", request.get("value"))))
    row = {"table": "keys", "where": [["key", "==", key]]}
    changes: dict[str, list[Json]] = {
        "read": [],
        "write": [{"op": "delete", **row}, {"op": "insert", "table": "keys", "row": {"key": key, "value": new}}],
        "cas": [{"op": "update", **row, "where": [["key", "==", key], ["value", "==", old]], "row": {"value": new}}],
    }
    # Inserting a unique ID sends even a read through Raft, which makes it linearizable. It also keeps a transaction
    # from taking effect twice when the server retries it after losing its leader.
    once = {"op": "insert", "table": "requests", "row": {"id": str(uuid.uuid4())}}
    rows = transact("kv", {"op": "select", **row}, *changes[request["type"]], once)[0]["rows"]
    if request["type"] != "write" and not rows:
        return {"type": "error", "code": 20}
    if request["type"] == "cas" and rows[0]["value"] != old:
        return {"type": "error", "code": 22}
    return {"value": json.loads(rows[0]["value"])} if request["type"] == "read" else {}


for line in sys.stdin:
    body = json.loads(line)["body"]
    if body["type"] != "init":
        reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"], **perform(body)}
        print(json.dumps({"body": reply}), flush=True)
