"""An adapter for `workload txn-list-append` on PostgreSQL. Usage: postgres.py HOST ISOLATION"""

import json
import sys
from typing import Any

import psycopg2  # type: ignore[import-untyped]

APPEND = "insert into lists values (%s, array[%s]) on conflict (key) do update set items = lists.items || excluded.items"
UNAVAILABLE, CONFLICT = 11, 30
STATEMENT_COMPLETION_UNKNOWN = "40003"


def transact(connection: Any, operations: list[list[Any]]) -> dict[str, Any]:
    try:
        with connection, connection.cursor() as cursor:
            for operation in operations:
                verb, key, value = operation
                if verb == "append":
                    cursor.execute(APPEND, (key, value))
                else:
                    cursor.execute("select items from lists where key = %s", (key,))
                    operation[2] = (cursor.fetchone() or [None])[0]
    except psycopg2.extensions.TransactionRollbackError as error:
        # Despite the name of its class, this error does not promise a rollback.
        if error.pgcode == STATEMENT_COMPLETION_UNKNOWN:
            raise
        return {"type": "error", "code": CONFLICT, "text": str(error).splitlines()[0]}
    # Any other exception ends the adapter. The outcome is then unknown, and a new adapter connects again.
    return {"type": "txn_ok", "txn": operations}


def main(host: str, isolation: str) -> None:
    connection = None
    for message in map(json.loads, sys.stdin):
        request = message["body"]
        if request["type"] == "init":
            continue
        try:
            connection = connection or psycopg2.connect(host=host, user="postgres", sslmode="disable")
        except psycopg2.OperationalError as error:
            reply = {"type": "error", "code": UNAVAILABLE, "text": str(error).splitlines()[0]}
        else:
            connection.isolation_level = isolation
            reply = transact(connection, request["txn"])
        reply["in_reply_to"] = request["msg_id"]
        print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}), flush=True)


main(*sys.argv[1:])
