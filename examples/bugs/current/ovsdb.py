"""An adapter for a clustered OVSDB. Values are unique, so they serve as versions. Usage: ovsdb.py ADDRESS

Each write adds a row, and marks the previous row of its key as old.
"""

import json
import sys

from adapter import Store, serve


class Ovsdb(Store):
    def transact(self, *operations: dict[str, object]) -> list[dict[str, int]]:
        """Returns the rows that the last operation has selected."""
        parameters = ["test", *({"table": "kv"} | operation for operation in operations)]
        self.socket.sendall(json.dumps({"id": 0, "method": "transact", "params": parameters}).encode())
        text = self.receive(1)
        while text.count(b"{") > text.count(b"}"):
            text += self.receive(1)
        response = json.loads(text)
        if response["error"] or any("error" in result for result in response["result"]):
            raise OSError(text.decode())
        return list(response["result"][-1].get("rows", []))

    def read(self, key: int) -> tuple[int | None, int]:
        # A transaction without a change would be answered from this server's replica, which may be stale.
        rows = self.transact(
            {"op": "delete", "where": [["key", "==", -1]]},
            {"op": "insert", "row": {"key": -1, "value": -1}},
            {"op": "select", "where": [["key", "==", key], ["old", "==", False]], "columns": ["value"]},
        )
        return (rows[0]["value"], rows[0]["value"]) if rows else (None, 0)

    def write(self, key: int, value: int, version: int | None) -> None:
        latest = [["key", "==", key], ["old", "==", False]]
        check = {"op": "wait", "timeout": 0, "where": latest, "columns": ["value"], "until": "=="}
        # The server may execute a transaction twice. The schema's index then rejects the second row.
        self.transact(
            *([] if version is None else [check | {"rows": [{"value": version}]}]),
            {"op": "update", "where": latest, "row": {"old": True}},
            {"op": "insert", "row": {"key": key, "value": value}},
        )


serve(Ovsdb, sys.argv[1], 6641)
