"""Two processes of one machine. `helper` evaluates what `table` sends it, and `table` prints what both see.

With `native`, both run in the network namespace of this process, whose loopback interface is still down.
"""

import errno
import fcntl
import itertools
import select
import socket
import struct
import subprocess
import sys
import time
from socket import AF_INET, AF_INET6, SOCK_DGRAM, SOCK_STREAM, SOL_SOCKET

CONTROL = ("127.0.0.1", 4999)
ADDRESSES = ["0.0.0.0", "127.0.0.1", "127.0.0.2", "::", "::only", "::1", "::ffff:127.0.0.1"]
OPTIONS = {"-": [], "addr": [socket.SO_REUSEADDR], "port": [socket.SO_REUSEPORT]}
TARGETS = ["127.0.0.1", "127.0.0.2", "::1"]
sockets = {}


def attempt(action):
    try:
        return action()
    except OSError as error:
        return errno.errorcode.get(error.errno, "timeout")


def new(kind, address, option="-"):
    made = socket.socket(AF_INET6 if ":" in address else AF_INET, SOCK_DGRAM if kind == "udp" else SOCK_STREAM)
    if address == "::only":
        made.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
    for name in OPTIONS[option]:
        made.setsockopt(SOL_SOCKET, name, 1)
    return made


def bind(port, kind, address, option="-"):
    made = new(kind, address, option)
    result = attempt(lambda: made.bind((address.removesuffix("only"), port)))
    result = result or kind == "listen" and attempt(made.listen)
    if not result:
        sockets[port] = made
    return result or "ok"


def bind_all(cases):
    return [bind(*case) for case in cases]


def arrivals(ports):
    """Returns for each port the targets of what has arrived there."""
    found = {port: [] for port in ports}
    for port in filter(sockets.get, ports):
        own = sockets[port]
        while select.select([own], [], [], 0)[0]:
            found[port].append((own if own.type == SOCK_DGRAM else own.accept()[0]).recv(99).decode())
    return found


def accept(port):
    sockets["accepted"], peer = sockets[port].accept()
    return peer[:2], sockets["accepted"].getsockname()[:2], sockets["accepted"].getpeername()[:2]


def echo(port):
    data, peer = sockets[port].recvfrom(70_000)
    sockets[port].sendto(data, peer)
    return peer[:2]


def join(port, group):
    request = socket.inet_aton(group) + socket.inet_aton("127.0.0.1")
    sockets[port].setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, request)


def take_ephemeral_ports():
    for kind, number in itertools.product(["tcp", "udp"], range(100)):
        sockets[kind, number] = new(kind, "127.0.0.1")
        sockets[kind, number].bind(("127.0.0.1", 0))
    return [(key[0], own.getsockname()[1]) for key, own in sockets.items()]


def helper():
    stream = socket.create_server(CONTROL).accept()[0].makefile("rw")
    for line in stream:
        print(repr(attempt(lambda line=line: eval(line))), file=stream, flush=True)
    time.sleep(1000)


class Helper:
    def __init__(self):
        while isinstance(connection := attempt(lambda: socket.create_connection(CONTROL)), str):
            time.sleep(0.01)
        self.stream = connection.makefile("rw")

    def begin(self, code):
        print(code, file=self.stream, flush=True)

    def end(self):
        return eval(self.stream.readline())

    def __call__(self, code):
        self.begin(code)
        return self.end()

    def reset(self):
        self("sockets.clear()")
        sockets.clear()


def bind_pairs(other):
    """Binds each pair, and finds out which of the two gets what is sent to each target."""
    ports = itertools.count(10_000)
    for kind, options in itertools.product(["tcp", "listen", "udp"], itertools.product(OPTIONS, OPTIONS)):
        pairs = {next(ports): pair for pair in itertools.product(ADDRESSES, ADDRESSES)}
        first, second = ([(port, kind, pair[side], options[side]) for port, pair in pairs.items()] for side in (0, 1))
        assert set(other(f"bind_all({first})")) == {"ok"}
        results = bind_all(second)
        # With SO_REUSEPORT a hash decides.
        probed = [port for port in pairs if port in sockets and kind != "tcp" and options in [("-", "-"), ("addr",) * 2]]
        for port, target in itertools.product(probed, TARGETS):
            probe = new(kind, target)
            attempt(lambda probe=probe, to=(target, port): probe.connect(to) or probe.send(to[0].encode()))
        theirs, own = other(f"arrivals({probed})"), arrivals(probed)
        for (port, pair), result in zip(pairs.items(), results):
            print(kind, *options, *pair, result, theirs.get(port, ""), own.get(port, ""))
        other.reset()


def addresses_seen(other):
    ports = itertools.count(20_000)
    targets = [*TARGETS, "localhost", "0.0.0.0", "::", "::ffff:127.0.0.1", "127.9.9.9"]
    for kind, bound, target in itertools.product(["listen", "udp"], ["0.0.0.0", "::", "127.0.0.1"], targets):
        port, own = next(ports), new(kind, target)
        other(f"bind({port}, {kind!r}, {bound!r})")
        seen = attempt(lambda own=own, to=(target, port): own.connect(to))
        if not seen:
            seen = [own.getsockname()[:2], own.getpeername()[:2]]
            own.send(b"hello")
            if kind == "listen":
                seen.append(other(f"accept({port})"))
            elif other(f"bool(select.select([sockets[{port}]], [], [], 0)[0])"):
                seen += [other(f"echo({port})"), attempt(lambda own=own: own.recvfrom(9, socket.MSG_DONTWAIT))]
            else:
                seen.append(attempt(lambda own=own: own.recv(9)))
        print(kind, bound, target, str(seen).replace(f" {own.getsockname()[1]})", " OWN)").replace(f" {own.getsockname()[1]},", " OWN,"))
        other.reset()


def closed_connections(other):
    """The end that closes first stays in TIME_WAIT."""
    ports = itertools.count(21_000)
    for closer, first, second in itertools.product(["server", "client", "nobody"], ["-", "addr"], ["-", "addr"]):
        port = next(ports)
        other(f"bind({port}, 'listen', '127.0.0.1', {first!r})")
        client = socket.create_connection(("127.0.0.1", port))
        other(f"accept({port}) and sockets.pop({port}).close()")
        if closer == "client":
            client.close()
        if closer != "nobody":
            other("sockets.pop('accepted').close()")
            client.close()
        # A closing handshake is over after two round trips.
        other("0"), other("0")
        print("closed by", closer, first, second, bind(port, "listen", "127.0.0.1", second))
        other.reset()


def datagrams(other):
    other("bind(22000, 'udp', '127.0.0.1')")
    bind(22001, "udp", "0.0.0.0")
    sockets[22001].sendto(bytes(65_507), ("127.0.0.1", 22000))
    print("largest datagram", other("echo(22000)"), len(sockets[22001].recv(70_000)))
    other("sockets[22000].connect(('127.0.0.1', 22002))")
    sockets[22001].connect(("127.0.0.1", 22000))
    print("connected elsewhere", sockets[22001].send(b"x"), attempt(lambda: sockets[22001].recv(9)))
    other.reset()
    for port, group, joins in [(22010, "127.255.255.255", False), (22011, "239.1.2.3", True)]:
        for code in [f"bind({port}, 'udp', '0.0.0.0', 'addr')", f"{joins} and join({port}, {group!r})"]:
            other(code), eval(code)
        sender = new("udp", group)
        sender.setsockopt(SOL_SOCKET, socket.SO_BROADCAST, 1)
        sender.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, socket.inet_aton("127.0.0.1"))
        sender.sendto(b"all", (group, port))
        print(group, other(f"arrivals([{port}])"), arrivals([port]))
    other.reset()


def shared_port(other):
    for kind in ["listen", "udp"]:
        code = f"bind(23000, {kind!r}, '127.0.0.1', 'port')"
        other(code), eval(code)
        for _ in range(40):
            with new(kind, "127.0.0.1") as probe:
                probe.connect(("127.0.0.1", 23000))
                probe.send(b"x")
        counts = [len(found[23000]) for found in (other("arrivals([23000])"), arrivals([23000]))]
        print("SO_REUSEPORT", kind, sum(counts), all(counts))
        other.reset()


def ephemeral_ports(other):
    theirs = other("take_ephemeral_ports()")
    print("ephemeral ports", len({*theirs, *take_ephemeral_ports()}))
    print("bind to an ephemeral port", {bind(port, kind, "127.0.0.1") for kind, port in theirs})
    other.reset()
    print("bind after close", {bind(port, kind, "127.0.0.1") for kind, port in theirs})


def table():
    other = Helper()
    for cases in [ephemeral_ports, bind_pairs, addresses_seen, closed_connections, datagrams, shared_port]:
        cases(other)
        other.reset()


def native():
    set_flags, up = 0x8914, 1
    fcntl.ioctl(socket.socket(), set_flags, struct.pack("16sH22x", b"lo", up))
    second = subprocess.Popen([sys.executable, __file__, "helper"])
    try:
        table()
    finally:
        second.kill()


{"helper": helper, "table": table, "native": native}[sys.argv[1]]()
