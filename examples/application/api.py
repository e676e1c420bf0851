"""The API of a shop. `POST /orders/ID` queues an order, and `GET /health` tests the connection to redis."""

from collections.abc import Callable
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import redis  # type: ignore[import-not-found]

db = redis.Redis("db", socket_timeout=5)


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.respond_after(db.ping)

    def do_POST(self) -> None:
        order = self.path.removeprefix("/orders/")
        self.respond_after(lambda: db.rpush("queued", order))

    def respond_after(self, action: Callable[[], object]) -> None:
        try:
            action()
        except redis.RedisError:
            self.send_response(HTTPStatus.SERVICE_UNAVAILABLE)
        else:
            self.send_response(HTTPStatus.OK)
        self.end_headers()


ThreadingHTTPServer(("", 8000), Handler).serve_forever()
