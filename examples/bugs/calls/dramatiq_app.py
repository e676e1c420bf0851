"""A Dramatiq worker, or the producer of one job. Usage: dramatiq_app.py work | submit NAME"""

import logging
import signal
import sys
from pathlib import Path

import dramatiq  # type: ignore[import-not-found]
from dramatiq.brokers.redis import MAINTENANCE_SCALE, RedisBroker  # type: ignore[import-not-found]

POLL_INTERVAL_MS = 10_000


def job(name: str) -> None:
    Path(f"/tmp/job-{name}").touch()


logging.basicConfig(level=logging.INFO)
# Every fetch looks for the messages of dead workers, and not one in a thousand, so the check need not wait long.
broker = RedisBroker(url="redis://broker1", maintenance_chance=MAINTENANCE_SCALE)
actor = dramatiq.actor(job, broker=broker)
if sys.argv[1] == "work":
    dramatiq.Worker(broker, worker_threads=1, worker_timeout=POLL_INTERVAL_MS).start()
    print("ready", flush=True)
    signal.pause()
else:
    actor.send(sys.argv[2])
