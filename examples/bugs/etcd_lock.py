"""Works under a lock of s1, and fails if it is granted a lock that it does not own. Usage: etcd_lock.py SECONDS"""

import json
import sys
import threading
import time
from base64 import b64encode
from contextlib import closing, suppress
from http.client import HTTPConnection, HTTPException
from typing import Any

LEASE_SECONDS, WORK_SECONDS = 2, 2
ERRORS = (OSError, HTTPException, ValueError)


def post(path: str, body: dict[str, Any], timeout: float = 1) -> Any:
    with closing(HTTPConnection("s1", 2379, timeout=timeout)) as connection:
        connection.request("POST", f"/v3/{path}", json.dumps(body))
        response = connection.getresponse()
        if response.status != 200:
            raise HTTPException(response.reason)
        return json.loads(response.readline())


def renew(lease: str, done: threading.Event) -> None:
    while not done.wait(LEASE_SECONDS / 3):
        with suppress(*ERRORS):
            post("lease/keepalive", {"ID": lease})


def work_under_lock() -> None:
    lease, done = post("lease/grant", {"TTL": LEASE_SECONDS})["ID"], threading.Event()
    threading.Thread(target=renew, args=(lease, done)).start()
    try:
        lock = post("lock/lock", {"name": b64encode(b"job").decode(), "lease": lease}, timeout=20)
        # A lease may end at any time after the grant, so only the revision of the grant is checked.
        revision = lock["header"]["revision"]
        if "kvs" not in post("kv/range", {"key": lock["key"], "revision": revision}):
            sys.exit(f"the lock was granted at revision {revision}, after its lease had ended")
        time.sleep(WORK_SECONDS)
        post("lease/revoke", {"ID": lease})
    finally:
        done.set()


def main(seconds: int) -> None:
    end, has_worked = time.monotonic() + seconds, False
    while time.monotonic() < end or not has_worked:
        with suppress(*ERRORS):
            work_under_lock()
            has_worked = True
        time.sleep(0.2)


main(int(sys.argv[1]))
