"""What the clients of both applications share: the commands `health`, `load` and `check`.

The checks assume nothing about a request that was not acknowledged, except that it takes effect wholly or not at all.
"""

import sys
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from web_client import request

CUSTOMERS = 2
VISITS = 4
THINK_SECONDS = 5
ATTEMPTS = 4
RECOVERY_SECONDS = 180
HEALTH_SECONDS = 30  # The script repeats the health check.
MAX_BACKOFF_SECONDS = 15
ACKNOWLEDGED = Path("/tmp/acknowledged-keys")  # A node has its own /tmp.


def send(hosts: list[str], path: str, body: object = None) -> Any:
    """Tries the hosts in turn, as a load balancer would."""
    for attempt in range(ATTEMPTS - 1):
        try:
            return request(hosts[attempt % len(hosts)], path, body)
        except OSError:
            time.sleep(2**attempt)
    return request(hosts[-1], path, body)


def eventually(condition: Callable[[], object], limit_seconds: int) -> None:
    deadline = time.monotonic() + limit_seconds
    delay_seconds = 1
    while True:
        try:
            condition()
            return
        except (OSError, AssertionError) as error:
            if time.monotonic() > deadline:
                sys.exit(str(error))
        time.sleep(delay_seconds)
        delay_seconds = min(2 * delay_seconds, MAX_BACKOFF_SECONDS)


def acknowledged() -> list[str]:
    return ACKNOWLEDGED.read_text().split()


def load(visit: Callable[[str, int, int], None]) -> None:
    def run_customer(customer: int) -> None:
        for number in range(VISITS):
            time.sleep(THINK_SECONDS if number else 1 + 2 * customer)
            key = f"{customer}-{number}"
            try:
                visit(key, customer, number)
            except OSError as error:
                print(f"gave up on {key}: {error}", flush=True)
            else:
                log.write(f"{key}\n".encode())

    with ACKNOWLEDGED.open("ab", buffering=0) as log:
        threads = [threading.Thread(target=run_customer, args=[customer]) for customer in range(CUSTOMERS)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
    if len(acknowledged()) < CUSTOMERS * VISITS:
        sys.exit("some requests were not acknowledged")


def main(health: Callable[[str], None], visit: Callable[[str, int, int], None], audit: Callable[[], None]) -> None:
    """`health` and `visit` get an idempotency key. `visit` also gets the numbers of the customer and the visit."""
    key = f"health-{time.monotonic_ns()}"
    match sys.argv[1:]:
        case ["health"]:
            eventually(lambda: health(key), HEALTH_SECONDS)
        case ["load"]:
            load(visit)
        case ["check"]:
            eventually(lambda: health(key), RECOVERY_SECONDS)
            eventually(audit, RECOVERY_SECONDS)
        case _:
            sys.exit("expected health, load or check")
