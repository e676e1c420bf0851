"""Writes keys to an embedded store, or checks them after a crash. Usage: stores.py write|check STORE SETTING DATA

Acknowledged keys are listed in the node's /tmp, which survives a crash.
"""

import os
import sys
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path

ACKNOWLEDGED = Path("/tmp/acknowledged-keys")
KEYS = [b"k%d" % number for number in range(6)]
Store = tuple[Callable[[bytes], bytes | None], Callable[[bytes, bytes], object]]


def value_of(key: bytes) -> bytes:
    """Returns a value that is larger than a page, so that its write can be torn."""
    return key * 2500


@contextmanager
def open_sqlite(path: str, synchronous: str) -> Iterator[Store]:
    import sqlite3

    with closing(sqlite3.connect(path, isolation_level=None)) as db:
        db.execute(f"pragma synchronous = {synchronous}")
        db.execute("pragma journal_mode = wal")
        db.execute("create table if not exists t (key primary key, value)")
        assert db.execute("pragma integrity_check").fetchall() == [("ok",)]
        yield (
            lambda key: dict(db.execute("select * from t where key = ?", [key])).get(key),
            lambda key, value: db.execute("insert into t values (?, ?)", [key, value]),
        )


@contextmanager
def open_lmdb(path: str, setting: str) -> Iterator[Store]:
    import lmdb  # type: ignore[import-not-found]

    def put(key: bytes, value: bytes) -> None:
        with db.begin(write=True) as transaction:
            transaction.put(key, value)

    with lmdb.open(path, sync={"sync": True, "nosync": False}[setting]) as db:
        yield lambda key: db.begin().get(key), put


@contextmanager
def open_leveldb(path: str, setting: str) -> Iterator[Store]:
    import plyvel  # type: ignore[import-not-found]

    with closing(plyvel.DB(path, create_if_missing=True)) as db:
        yield db.get, lambda key, value: db.put(key, value, sync={"sync": True, "nosync": False}[setting])


@contextmanager
def open_rename(path: str, syncs: str) -> Iterator[Store]:
    """Keeps all keys in one file, and replaces it for each write. `syncs` may list `file` and `directory`."""

    def put(key: bytes, value: bytes) -> None:
        pairs[key] = value
        with open(path + ".new", "wb") as new:
            new.write(b"\n".join(b"%s %s" % pair for pair in pairs.items()))
            new.flush()
            if "file" in syncs:
                os.fsync(new.fileno())
        os.rename(path + ".new", path)
        if "directory" in syncs:
            directory = os.open(os.path.dirname(path), os.O_RDONLY)
            os.fsync(directory)
            os.close(directory)

    words = Path(path).read_bytes().split() if os.path.exists(path) else []
    pairs = dict(zip(words[::2], words[1::2], strict=True))
    yield pairs.get, put


def main(verb: str, store: str, setting: str, data: str) -> None:
    opener = {"sqlite": open_sqlite, "lmdb": open_lmdb, "leveldb": open_leveldb, "rename": open_rename}[store]
    ACKNOWLEDGED.touch()
    if verb == "write":
        # Opening the store twice adds the crash points of closing it and of reopening it.
        for keys in KEYS[:3], KEYS[3:]:
            with opener(f"{data}/db", setting) as (_, put), ACKNOWLEDGED.open("ab", buffering=0) as acknowledged:
                for key in keys:
                    put(key, value_of(key))
                    acknowledged.write(key + b"\n")
                if keys[-1] == KEYS[-1]:
                    # Some stores sync when they are closed, which would hide an unsafe setting.
                    os._exit(0)
    elif verb == "check":
        with opener(f"{data}/db", setting) as (get, put):
            for key in KEYS:
                may_be_missing = key not in ACKNOWLEDGED.read_bytes().split()
                if (value := get(key)) != value_of(key) and not (value is None and may_be_missing):
                    sys.exit(f"{key.decode()} is {'lost' if value is None else 'damaged'}")
            put(b"later", b"still writable")
    else:
        sys.exit(__doc__)


main(*sys.argv[1:])
