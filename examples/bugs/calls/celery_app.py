"""A Celery worker, or the producer of one job. Usage: celery_app.py work | submit NAME"""

import socket
import sys
from pathlib import Path

from celery import Celery  # type: ignore[import-not-found]


def job(name: str) -> None:
    Path(f"/tmp/job-{name}").touch()


app = Celery(broker="redis://broker1")
# By default, a worker gives up after 100 attempts to connect, and waits for a reply without a limit.
app.conf.broker_connection_max_retries = None
app.conf.broker_transport_options = {
    "socket_timeout": 10,
    "socket_connect_timeout": 10,
    # The timeout does not cover `BRPOP`. Only a keepalive probe ends that wait, by default after two hours.
    "socket_keepalive": True,
    "socket_keepalive_options": {socket.TCP_KEEPIDLE: 60},
}
task = app.task(job, name="job")
if sys.argv[1] == "work":
    app.worker_main(["worker", "--concurrency=1", "--loglevel=info"])
else:
    task.delay(sys.argv[2])
