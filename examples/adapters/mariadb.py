"""An adapter for `workload txn-list-append` on MariaDB. Usage: mariadb.py HOST"""

import json
import sys
from typing import Any

import pymysql  # type: ignore[import-untyped]

APPEND = "insert lists values (%s, %s) on duplicate key update items = concat(items, ',', values(items))"
UNAVAILABLE, CONFLICT = 11, 30
ER_LOCK_DEADLOCK = 1213


def transact(connection: Any, operations: list[list[Any]]) -> dict[str, Any]:
    try:
        cursor = connection.cursor()
        for operation in operations:
            verb, key, value = operation
            if verb == "append":
                cursor.execute(APPEND, (key, value))
            elif cursor.execute("select items from lists where id = %s", (key,)):
                operation[2] = json.loads(f"[{cursor.fetchone()[0]}]")
        connection.commit()
    except pymysql.Error as error:
        if error.args[0] != ER_LOCK_DEADLOCK:
            # This ends the adapter. The outcome is then unknown, and a new adapter connects again.
            raise
        return {"type": "error", "code": CONFLICT, "text": error.args[1]}
    return {"type": "txn_ok", "txn": operations}


def main(host: str) -> None:
    connection = None
    for message in map(json.loads, sys.stdin):
        request = message["body"]
        if request["type"] == "init":
            continue
        try:
            connection = connection or pymysql.connect(host=host, user="root", database="test", ssl_disabled=True)
        except pymysql.Error as error:
            reply = {"type": "error", "code": UNAVAILABLE, "text": str(error)}
        else:
            reply = transact(connection, request["txn"])
        reply["in_reply_to"] = request["msg_id"]
        print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}), flush=True)


main(*sys.argv[1:])
