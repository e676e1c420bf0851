"""An adapter for PostgreSQL. Values are unique, so they serve as versions. Usage: postgres.py ADDRESS"""

import sys

from adapter import CONFLICT, Rejected, Store, serve

PROTOCOL_3_0 = b"\0\3\0\0"


class Postgres(Store):
    def __init__(self, host: str, port: int) -> None:
        super().__init__(host, port)
        self.exchange(b"", PROTOCOL_3_0 + b"user\0postgres\0\0")

    def exchange(self, kind: bytes, body: bytes) -> int | None:
        """Sends a message, waits until the server is ready again, and returns the number in the last row."""
        self.socket.sendall(kind + (len(body) + 4).to_bytes(4, "big") + body)
        number = None
        while kind != b"Z":
            kind = self.receive(1)
            body = self.receive(int.from_bytes(self.receive(4), "big") - 4)
            if kind == b"E":
                raise OSError(next(field[1:].decode() for field in body.split(b"\0") if field.startswith(b"M")))
            if kind == b"D":
                number = int(body[6:])
        return number

    def query(self, sql: str) -> int | None:
        return self.exchange(b"Q", sql.encode() + b"\0")

    def read(self, key: int) -> tuple[int | None, int]:
        value = self.query(f"select value from kv where key = {key}")
        return value, value or 0

    def write(self, key: int, value: int, version: int | None) -> None:
        if version is None:
            self.query(f"insert into kv values ({key}, {value}) on conflict (key) do update set value = {value}")
        elif not self.query(f"update kv set value = {value} where key = {key} and value = {version} returning 1"):
            raise Rejected(CONFLICT)


serve(Postgres, sys.argv[1], 5432)
