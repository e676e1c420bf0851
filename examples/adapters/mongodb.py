"""An adapter for `workload lin-kv` on a MongoDB replica set. Usage: mongodb.py HOST,... READ_CONCERN | init"""

import json
import sys
from typing import Any

import pymongo  # type: ignore[import-not-found]

UNKNOWN, ABORTED, NO_SUCH_KEY = 13, 14, 20


def perform(registers: Any, request: dict[str, Any]) -> dict[str, Any]:
    key = {"_id": request["key"]}
    if request["type"] == "read":
        found = registers.find_one(key)
        return {"type": "read_ok", "value": found["value"]} if found else {"type": "error", "code": NO_SUCH_KEY}
    if request["type"] == "write":
        registers.update_one(key, {"$set": {"value": request["value"]}}, upsert=True)
        return {"type": "write_ok"}
    result = registers.update_one(key | {"value": request["from"]}, {"$set": {"value": request["to"]}})
    # MongoDB does not say why nothing matched, so this claims only that nothing was written.
    return {"type": "cas_ok"} if result.matched_count else {"type": "error", "code": ABORTED, "text": "no match"}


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
