"""A driver for clustered OVSDB with its own library, which finds the leader. Usage: driver.py tcp:ADDRESS:PORT,..."""

# mypy: disable-error-code="import-not-found, import-untyped"

import json
import sys
import time
import uuid
from collections.abc import Callable
from typing import Any

import ovs.poller
from ovs.db.idl import Idl, SchemaHelper, Transaction

Json = dict[str, Any]
UNAVAILABLE, UNKNOWN, NO_SUCH_KEY, DIFFERENT_VALUE = 11, 13, 20, 22
TIMEOUT_SECONDS = 2


class Failure(Exception):
    def __init__(self, code: int, text: str = "") -> None:
        self.reply = {"type": "error", "code": code, "text": text}


def run_until(idl: Idl, is_done: Callable[[], bool]) -> None:
    """Runs the library, which has no thread of its own, for at most the timeout."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    idl.run()
    while not is_done() and (remaining := deadline - time.monotonic()) > 0:
        poller = ovs.poller.Poller()
        idl.wait(poller)
        poller.timer_wait(int(remaining * 1000) + 1)
        poller.block()
        idl.run()


def commit(idl: Idl, transaction: Transaction) -> None:
    # The unique ID keeps a transaction from taking effect twice when the server retries it after losing its leader.
    transaction.insert(idl.tables["requests"]).id = str(uuid.uuid4())
    transaction.commit()
    run_until(idl, lambda: transaction.commit() != Transaction.INCOMPLETE)
    if (status := transaction.commit()) != Transaction.SUCCESS:
        raise Failure(UNKNOWN, status)


def perform(idl: Idl, request: Json) -> Json:
    run_until(idl, lambda: idl.state == Idl.IDL_S_MONITORING)
    if idl.state != Idl.IDL_S_MONITORING:
        raise Failure(UNAVAILABLE, "not connected")
    # The library reads from its own copy of the database, which is current once a write has gone through Raft.
    commit(idl, Transaction(idl))
    key = json.dumps(request["key"])
    row = next((row for row in idl.tables["keys"].rows.values() if row.key == key), None)
    if request["type"] != "write":
        if row is None:
            raise Failure(NO_SUCH_KEY)
        if request["type"] == "read":
            return {"type": "read_ok", "value": json.loads(row.value)}
        if json.loads(row.value) != request["from"]:
            raise Failure(DIFFERENT_VALUE)
    transaction = Transaction(idl)
    if row is None:
        row = transaction.insert(idl.tables["keys"])
        row.key = key
    else:
        row.verify("value")
    row.value = json.dumps(request["to" if request["type"] == "cas" else "value"])
    commit(idl, transaction)
    return {"type": request["type"] + "_ok"}


def main() -> None:
    schema = SchemaHelper("schema.json")
    schema.register_table("keys")
    schema.register_table("requests")
    idl = Idl(sys.argv[1], schema)
    for line in sys.stdin:
        request = json.loads(line)["body"]
        if request["type"] == "init":
            continue
        try:
            reply = perform(idl, request)
        except Failure as failure:
            reply = failure.reply
        print(json.dumps({"body": reply | {"in_reply_to": request["msg_id"]}}), flush=True)


main()
