"""An adapter for Nomad's variables. Usage: nomad.py ADDRESS"""

import json
import sys

from adapter import Store, serve

IMPOSSIBLE_VERSION = 2**50


class Nomad(Store):
    def put(self, key: int, value: int, version: int | None, expected_status: int) -> str:
        path = f"/v1/var/{key}" + ("" if version is None else f"?cas={version}")
        status, body = self.http("PUT", path, json.dumps({"Items": {"value": str(value)}}))
        if status != expected_status:
            raise OSError(body)
        return body

    def read(self, key: int) -> tuple[int | None, int]:
        # A deposed leader may answer a GET. A conflicting write goes through the log, and returns the variable.
        variable = json.loads(self.put(key, 0, IMPOSSIBLE_VERSION, 409))
        return int(variable["Items"]["value"]) if variable["ModifyIndex"] else None, variable["ModifyIndex"]

    def write(self, key: int, value: int, version: int | None) -> None:
        self.put(key, value, version, 200)


serve(Nomad, sys.argv[1], 4646)
