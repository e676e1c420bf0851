"""An RQ worker, or the producer of one job. Usage: rq_app.py work | submit NAME"""

import sys

from redis import Redis  # type: ignore[import-not-found]
from rq import Queue, Retry, Worker  # type: ignore[import-not-found]

queue = Queue(connection=Redis.from_url("redis://broker1"))
if sys.argv[1] == "work":
    # The worker looks for abandoned jobs more often than by default, so the check need not wait long.
    Worker([queue], connection=queue.connection, worker_ttl=60, maintenance_interval=30).work()
else:
    queue.enqueue("os.makedirs", f"/tmp/job-{sys.argv[2]}", exist_ok=True, retry=Retry(max=5))
