"""Renews a lease through etcd's HTTP gateway. Usage: etcd_lease.py SERVER SECONDS"""

import json
import sys
import time
from contextlib import suppress
from http.client import HTTPConnection, HTTPException
from typing import Any


def post(server: str, path: str, body: dict[str, Any]) -> Any:
    """Returns the first message of the reply."""
    connection = HTTPConnection(server, 2379, timeout=0.5)
    connection.request("POST", f"/v3/{path}", json.dumps(body))
    reply = json.loads(connection.getresponse().readline())
    return reply.get("result", reply)


def lease(server: str, seconds: str, ttl: int = 3) -> None:
    """Keeps a lease alive. Writes to /tmp/wrong if it ends before its renewed lifetime is over, or is never renewed."""
    end, number, valid_until = time.monotonic() + int(seconds), None, 0.0
    was_renewed = False
    while (sent := time.monotonic()) < end:
        with suppress(OSError, HTTPException, ValueError):
            if number is None:
                number, valid_until = post(server, "lease/grant", {"TTL": ttl}).get("ID"), 0.0
            elif "TTL" in (reply := post(server, "lease/keepalive", {"ID": number})):
                valid_until, was_renewed = sent + ttl, True
            elif "ID" in reply:
                if (left := valid_until - time.monotonic()) > 0:
                    with open("/tmp/wrong", "a") as wrong:
                        print(f"a lease was revoked with {left:.1f} s left", file=wrong)
                number = None
        time.sleep(0.3)
    if not was_renewed:
        with open("/tmp/wrong", "a") as wrong:
            print("no lease was renewed", file=wrong)


lease(sys.argv[1], sys.argv[2])
