"""An adapter for ZooKeeper, with a znode for each key. Usage: zookeeper.py ADDRESS"""

import struct
import sys

from adapter import CONFLICT, Rejected, Store, serve

CREATE, GET_DATA, SET_DATA = 1, 4, 5
NO_NODE, BAD_VERSION, NODE_EXISTS = -101, -103, -110
ANY_VERSION, ALL_PERMISSIONS, PERSISTENT = -1, 31, 0
SESSION_MILLISECONDS = 600_000


def encode(*fields: int | str) -> bytes:
    return b"".join(struct.pack(">i", it) if isinstance(it, int) else encode(len(it)) + it.encode() for it in fields)


class ZooKeeper(Store):
    def __init__(self, host: str, port: int) -> None:
        super().__init__(host, port)
        self.requests = 0
        self.exchange(struct.pack(">iqiqi16x?", 0, 0, SESSION_MILLISECONDS, 0, 16, False))

    def exchange(self, message: bytes) -> bytes:
        self.socket.sendall(encode(len(message)) + message)
        return self.receive(int.from_bytes(self.receive(4), "big"))

    def call(self, operation: int, arguments: bytes) -> bytes | None:
        """Returns the result, or None if the znode does not exist."""
        self.requests += 1
        response = self.exchange(encode(self.requests, operation) + arguments)
        _, _, error = struct.unpack_from(">iqi", response)
        if error in (BAD_VERSION, NODE_EXISTS):
            raise Rejected(CONFLICT)
        if error not in (0, NO_NODE):
            raise OSError(f"ZooKeeper error {error}")
        return None if error else response[16:]

    def read(self, key: int) -> tuple[int | None, int]:
        # Reads are local. Unlike `sync`, a write before them needs a quorum.
        self.call(SET_DATA, encode("/", "", ANY_VERSION))
        result = self.call(GET_DATA, encode(f"/{key}") + b"\0")
        if result is None:
            return None, 0
        value, version = struct.unpack_from(f">4x{int.from_bytes(result[:4], 'big')}s32xi", result)
        return int(value), version

    def write(self, key: int, value: int, version: int | None) -> None:
        znode = encode(f"/{key}", str(value))
        if self.call(SET_DATA, znode + encode(ANY_VERSION if version is None else version)) is None:
            self.call(CREATE, znode + encode(1, ALL_PERMISSIONS, "world", "anyone", PERSISTENT))


serve(ZooKeeper, sys.argv[1], 2181)
