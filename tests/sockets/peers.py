# `serve ADDRESS` tells each client by TCP and by UDP from which address it has come. `ask HOST FAMILY` prints the answers.
import socket, sys, threading

PORT = 80


def family_of(address):
    return socket.AF_INET6 if ":" in address else socket.AF_INET


def serve(address):
    family = family_of(address)
    datagrams = socket.socket(family, socket.SOCK_DGRAM)
    datagrams.bind((address, PORT))
    server = socket.create_server((address, PORT), family=family, dualstack_ipv6=address == "::")

    def answer_datagrams():
        while True:
            _, peer = datagrams.recvfrom(99)
            datagrams.sendto(peer[0].encode(), peer)

    threading.Thread(target=answer_datagrams, daemon=True).start()
    while True:
        connection, peer = server.accept()
        with connection:
            connection.sendall(f"{peer[0]} at {connection.getsockname()[0]}".encode())


def ask(host, family):
    family = {"4": socket.AF_INET, "6": socket.AF_INET6, "any": socket.AF_UNSPEC}[family]
    for kind in socket.SOCK_STREAM, socket.SOCK_DGRAM:
        family, _, _, _, address = socket.getaddrinfo(host, PORT, family, kind)[0]
        with socket.socket(family, kind) as asking:
            asking.settimeout(30)
            try:
                asking.connect(address)
                if kind == socket.SOCK_DGRAM:
                    asking.send(b"?")
                print(asking.getpeername()[0], "says", asking.recv(99).decode())
            except OSError as error:
                print(address[0], type(error).__name__)


{"serve": serve, "ask": ask}[sys.argv[1]](*sys.argv[2:])
