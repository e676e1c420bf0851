"""An adapter for `workload durable` on Valkey Cluster or Redis Cluster. Usage: valkey.py HOST"""

import json
import sys
from typing import Any

import redis  # type: ignore[import-not-found]

UNKNOWN, NO_SUCH_KEY = 13, 20


def perform(cluster: Any, request: dict[str, Any]) -> dict[str, Any]:
    key = json.dumps(request["key"])
    if request["type"] == "write":
        cluster.set(key, json.dumps(request["value"]))
        return {"type": "write_ok"}
    value = cluster.get(key)
    return {"type": "read_ok", "value": json.loads(value)} if value else {"type": "error", "code": NO_SUCH_KEY}


def main(host: str) -> None:
    cluster = None
    for message in map(json.loads, sys.stdin):
        request = message["body"]
        if request["type"] == "init":
            continue
        try:
            cluster = cluster or redis.RedisCluster(host=host, port=6379, socket_timeout=0.5, socket_connect_timeout=0.5)
            reply = perform(cluster, request)
        except (redis.RedisError, redis.exceptions.RedisClusterException) as error:
            reply = {"type": "error", "code": UNKNOWN, "text": type(error).__name__}
        reply["in_reply_to"] = request["msg_id"]
        print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}), flush=True)


main(*sys.argv[1:])
