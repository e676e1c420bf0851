"""A server of JSON over HTTP, with one thread for each request."""

import json
from collections.abc import Callable
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

TIMEOUT_SECONDS = 10


def serve(routes: dict[str, Callable[..., object]], transient: tuple[type[Exception], ...]) -> None:
    """Serves routes such as `GET /orders`. Their arguments are the rest of the path, and the fields of the body."""

    class Handler(BaseHTTPRequestHandler):
        timeout = TIMEOUT_SECONDS
        wbufsize = -1  # Headers and body leave together.

        def do_GET(self) -> None:
            self.dispatch({})

        def do_POST(self) -> None:
            self.dispatch(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))

        def dispatch(self, fields: dict[str, object]) -> None:
            _, resource, *arguments = self.path.split("/")
            try:
                result = routes[f"{self.command} /{resource}"](*arguments, **fields)
            except transient as error:
                self.respond(HTTPStatus.SERVICE_UNAVAILABLE, " ".join(str(error).split()))
            else:
                self.respond(HTTPStatus.OK, result)

        def respond(self, status: HTTPStatus, result: object) -> None:
            body = json.dumps(result).encode()
            self.send_response(status)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    ThreadingHTTPServer(("", 80), Handler).serve_forever()
