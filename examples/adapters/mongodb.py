"""An adapter for `workload lin-kv` on a MongoDB replica set. Usage: mongodb.py HOST,... READ_CONCERN | init"""

import json
import sys
from typing import Any

import pymongo  # type: ignore[import-not-found]

UNKNOWN, NO_SUCH_KEY, MISMATCH = 13, 20, 22


def perform(registers: Any, request: dict[str, Any]) -> dict[str, Any]:
    key = {"_id": request["key"]}
    if request["type"] == "write":
        registers.update_one(key, {"$set": {"value": request["value"]}}, upsert=True)
        return {"type": "write_ok"}
    if request["type"] == "read":
        found = registers.find_one(key)
    else:
        value = {"$cond": [{"$eq": ["$value", request["from"]]}, request["to"], "$value"]}
        # The counter makes a mismatch a write too. So a majority confirms it, and a deposed primary cannot report one.
        attempts = {"$sum": ["$attempts", 1]}
        found = registers.find_one_and_update(key, [{"$set": {"value": value, "attempts": attempts}}], upsert=True)
    if not found or "value" not in found:
        return {"type": "error", "code": NO_SUCH_KEY}
    if request["type"] == "read":
        return {"type": "read_ok", "value": found["value"]}
    return {"type": "cas_ok"} if found["value"] == request["from"] else {"type": "error", "code": MISMATCH}


def main(hosts: str, read_concern: str) -> None:
    options = {"w": "majority", "readConcernLevel": read_concern, "retryWrites": False, "timeoutMS": 4000}
    registers = pymongo.MongoClient(hosts.split(","), replicaSet="rs", **options).test.registers
    for message in map(json.loads, sys.stdin):
        request = message["body"]
        if request["type"] == "init":
            continue
        try:
            reply = perform(registers, request)
        except pymongo.errors.PyMongoError as error:
            reply = {"type": "error", "code": UNKNOWN, "text": type(error).__name__}
        reply["in_reply_to"] = request["msg_id"]
        print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}), flush=True)


if sys.argv[1:] == ["init"]:
    config = {"_id": "rs", "members": [{"_id": number, "host": f"s{number}"} for number in (1, 2, 3)]}
    pymongo.MongoClient("s1", directConnection=True).admin.command("replSetInitiate", config)
else:
    main(*sys.argv[1:])
