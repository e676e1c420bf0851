"""The tests that drive.rs runs. The argument names one, or a file with a request in each paragraph."""

import os
import socket
import sys
import threading
import time

AUTHORITY, PATH = os.environ["SPLITBRAIN_URL"].removeprefix("http://").split("/")
PORT = int(AUTHORITY.split(":")[1])


def head(*headers):
    return "".join(f"{line}\r\n" for line in [f"POST /{PATH} HTTP/1.1", *headers, ""])


def request(body):
    return head(f"Content-Length: {len(body.encode())}") + body


def send(text):
    connection = socket.socket()
    connection.connect(("127.0.0.1", PORT))
    connection.sendall(text.encode())
    return connection


def report(connection):
    with connection:
        headers, body = connection.makefile("rb").read().decode().split("\r\n\r\n", 1)
    print(headers.split()[1], body.partition("\n")[0][:150])


def order(body):
    report(send(request(body)))


def threads():
    def work(server):
        for _ in range(3):
            order(f"kill {server}\nwait 1s\nrestart {server}")
            time.sleep(0.1)

    for server in ["s1", "s2"]:
        threading.Thread(target=work, args=[server]).start()


def framing():
    connection = send(head("Expect: 100-continue", "Transfer-Encoding: chunked"))
    assert connection.recv(100).startswith(b"HTTP/1.1 100 ")
    for piece in ["2\r\nhe", "\r\n2\r\nal\r\n0\r", "\n\r\n"]:
        time.sleep(1)
        connection.sendall(piece.encode())
    connection.shutdown(socket.SHUT_WR)
    report(connection)
    send("").close()
    with send(request('exec s1 "seq 150000"')) as connection:
        assert connection.makefile("rb").read().endswith(b"\n150000\n")


def oversized():
    order("heal\n" * 2_000_000)


def unawaited():
    send(request('exec s1 "false"'))
    os._exit(0)


def outlived():
    send(request("wait 5s\nkill s1\nrestart s1"))
    time.sleep(1)
    unawaited()


def truncated():
    send(request("kill s1")[:-1])


def pipelined():
    connection = send(request("wait 2s"))
    time.sleep(1)
    connection.sendall(request("kill s1").encode())
    report(connection)


def foreign():
    curl = f"curl -s --data 'kill s2' {os.environ['SPLITBRAIN_URL']}"
    order(f'! exec s1 "{curl}"\n! exec c1 "printenv SPLITBRAIN_URL"')
    with open("/tmp/late", "w") as file:
        file.write(curl)


if sys.argv[1] in globals():
    globals()[sys.argv[1]]()
else:
    with open(sys.argv[1]) as requests:
        for body in requests.read().split("\n\n"):
            order(body)
