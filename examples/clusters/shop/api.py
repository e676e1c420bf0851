"""The shop's HTTP API: POST /orders queues an order, and GET /orders/N returns its state."""

import subprocess
from http.server import BaseHTTPRequestHandler, HTTPServer


def sql(query: str) -> str:
    return subprocess.check_output(["psql", "-qAt", "-h", "db", "postgres", "-c", query], text=True).strip()


class Orders(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        order = sql("insert into orders (state) values ('new') returning id")
        subprocess.check_call(["redis-cli", "-h", "queue", "lpush", "orders", order])
        self.respond(order)

    def do_GET(self) -> None:
        order = int(self.path.removeprefix("/orders/"))
        self.respond(sql(f"select state from orders where id = {order}"))

    def respond(self, text: str) -> None:
        self.send_response(200)
        self.end_headers()
        self.wfile.write(text.encode())


HTTPServer(("", 8000), Orders).serve_forever()
