"""An adapter for `workload durable` on dqlite-demo, which has no conditional write. Usage: dqlite.py ADDRESS"""

import sys

from adapter import Store, serve


class Dqlite(Store):
    def read(self, key: int) -> tuple[int | None, int]:
        status, body = self.http("GET", f"/{key}")
        if "no rows in result set" in body:
            return None, 0
        if status != 200:
            raise OSError(body.strip())
        return int(body), 0

    def write(self, key: int, value: int, version: int | None) -> None:
        status, body = self.http("PUT", f"/{key}", str(value))
        if status != 200:
            raise OSError(body.strip())


serve(Dqlite, sys.argv[1], 8000)
