"""A driver for etcd's v2 API with python-etcd. Usage: etcd_driver.py HOST,..."""

# mypy: disable-error-code="import-not-found, import-untyped"

import json
import sys
from typing import Any

import etcd

Json = dict[str, Any]
UNKNOWN, NO_SUCH_KEY, DIFFERENT_VALUE = 13, 20, 22
PORT = 2379
TIMEOUT_SECONDS = 1


def connect() -> etcd.Client:
    servers = tuple((host, PORT) for host in sys.argv[1].split(","))
    return etcd.Client(servers, read_timeout=TIMEOUT_SECONDS, allow_reconnect=True)


def perform(client: etcd.Client, request: Json) -> Json:
    key = f"/{request['key']}"
    if request["type"] == "read":
        return {"type": "read_ok", "value": json.loads(client.read(key, quorum=True).value)}
    if request["type"] == "write":
        client.write(key, json.dumps(request["value"]))
    else:
        client.test_and_set(key, json.dumps(request["to"]), json.dumps(request["from"]))
    return {"type": request["type"] + "_ok"}


def main() -> None:
    client = None
    for line in sys.stdin:
        request = json.loads(line)["body"]
        if request["type"] == "init":
            continue
        try:
            client = client or connect()
            reply = perform(client, request)
        except etcd.EtcdKeyNotFound:
            reply = {"type": "error", "code": NO_SUCH_KEY}
        except etcd.EtcdCompareFailed:
            reply = {"type": "error", "code": DIFFERENT_VALUE}
        except etcd.EtcdException as error:
            reply = {"type": "error", "code": UNKNOWN, "text": repr(error)}
        print(json.dumps({"body": reply | {"in_reply_to": request["msg_id"]}}), flush=True)


main()
