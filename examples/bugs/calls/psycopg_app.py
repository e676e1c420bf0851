"""Answers each HTTP request with a query through psycopg's pool. Usage: psycopg_app.py [check]

With `check`, the pool tests a connection before it hands it out, which needs psycopg-pool 3.2.
"""

import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import psycopg  # type: ignore[import-not-found]
from psycopg_pool import ConnectionPool  # type: ignore[import-not-found]

# psycopg has no timeout for a query, so only TCP can tell it that a connection is dead.
DATABASE = "host=db1 user=postgres connect_timeout=10 keepalives_idle=10 keepalives_interval=5 tcp_user_timeout=30000"


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        try:
            with pool.connection() as connection:
                connection.execute("select 1")
            status, body = 200, "ok"
        except psycopg.Error as error:
            status, body = 503, repr(error)
        self.send_response(status)
        self.end_headers()
        self.wfile.write(f"{body}\n".encode())


options = {"check": ConnectionPool.check_connection} if "check" in sys.argv else {}
with ConnectionPool(DATABASE, kwargs={"autocommit": True}, min_size=1, timeout=10, **options) as pool:
    ThreadingHTTPServer(("", 8000), Handler).serve_forever(poll_interval=3600)
