"""A driver for etcd with python-etcd3, whose gRPC channel chooses the server. Usage: driver.py ADDRESS:PORT,..."""

# mypy: disable-error-code="import-not-found, import-untyped"

import json
import sys
from typing import Any

import etcd3
import grpc

Json = dict[str, Any]
UNKNOWN, NO_SUCH_KEY, DIFFERENT_VALUE = 13, 20, 22
TIMEOUT_SECONDS = 3
# Without pings, the channel would keep a connection to a dead host until TCP gives up.
KEEPALIVE = [("grpc.keepalive_time_ms", 10_000), ("grpc.keepalive_timeout_ms", 3_000)]
# By default, it would stay with its first server, even if that has lost the quorum.
BALANCING = [("grpc.lb_policy_name", "round_robin")]


def perform(client: etcd3.Etcd3Client, request: Json) -> Json:
    # Keys and values are stored as plain text, as the gateway stores them. Those of a workload are numbers.
    key = str(request["key"])
    if request["type"] == "write":
        client.put(key, str(request["value"]))
        return {"type": "write_ok"}
    if request["type"] == "read":
        value, _ = client.get(key)
        if value is None:
            return {"type": "error", "code": NO_SUCH_KEY}
        return {"type": "read_ok", "value": int(value) if isinstance(request["key"], int) else value.decode()}
    steps = client.transactions
    succeeded, responses = client.transaction(
        compare=[steps.value(key) == str(request["from"])],
        success=[steps.put(key, str(request["to"]))],
        failure=[steps.get(key)],
    )
    if succeeded:
        return {"type": "cas_ok"}
    return {"type": "error", "code": DIFFERENT_VALUE if responses[0] else NO_SUCH_KEY}


def main() -> None:
    # The library joins host and port to a gRPC target, which may list several addresses.
    host, port = f"ipv4:{sys.argv[1]}".rsplit(":", 1)
    client = etcd3.client(host, port, timeout=TIMEOUT_SECONDS, grpc_options=KEEPALIVE + BALANCING)
    for line in sys.stdin:
        request = json.loads(line)["body"]
        if request["type"] == "init":
            continue
        try:
            reply = perform(client, request)
        except (etcd3.exceptions.Etcd3Exception, grpc.RpcError) as error:
            reply = {"type": "error", "code": UNKNOWN, "text": repr(error)}
        print(json.dumps({"body": reply | {"in_reply_to": request["msg_id"]}}), flush=True)


main()
