# Prints what a program finds out about TCP. Linux decides that, so it is the same with and without virtual time.
import errno, os, select, socket, struct, sys, threading, time

HERE = "127.0.0.1"
# In seconds: the limit for what must happen, even on a busy machine, and the wait for what must not.
LONG, SHORT = 60, 0.01


def listener(family=socket.AF_INET, address=HERE):
    server = socket.socket(family)
    server.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    server.bind((address, 0))
    server.listen()
    return server


def pair():
    with listener() as server:
        client = socket.create_connection(server.getsockname())
        return client, server.accept()[0]


def name(call, *arguments):
    """Returns what a call returns, or the name of its error."""
    try:
        return call(*arguments)
    except OSError as error:
        return errno.errorcode.get(error.errno, type(error).__name__)


def events(*sockets, wait=LONG):
    poll = select.poll()
    for one in sockets:
        poll.register(one, select.POLLIN | select.POLLOUT | select.POLLRDHUP)
    found = dict(poll.poll(wait * 1000))
    return [found.get(one.fileno(), 0) for one in sockets]


def wait_for(end, event):
    poll = select.poll()
    poll.register(end, event)
    assert poll.poll(LONG * 1000)


def a_connection_has_two_ends():
    client, server = pair()
    return client.getsockname() == server.getpeername(), client.getpeername() == server.getsockname(), client.send(b"a"), server.recv(9)


def nobody_listens():
    with listener() as server:
        closed = server.getsockname()
    return name(socket.create_connection, closed)


def asking_without_waiting():
    server, client = listener(), socket.socket()
    client.setblocking(False)
    began = name(client.connect, server.getsockname())
    found = events(client)
    return began, found, client.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR), name(client.connect, server.getsockname())


def refused_without_waiting():
    with listener() as server:
        closed = server.getsockname()
    client = socket.socket()
    client.setblocking(False)
    began = name(client.connect, closed)
    found = events(client)
    return began, found, errno.errorcode[client.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)]


def the_end_of_one_direction():
    client, server = pair()
    client.sendall(b"question")
    client.shutdown(socket.SHUT_WR)
    wait_for(server, select.POLLRDHUP)
    found = events(server)
    asked = server.recv(99), server.recv(99)
    server.sendall(b"answer")
    server.close()
    return found, asked, client.recv(99), client.recv(99), name(client.send, b"a")


def a_close_with_unread_bytes_is_a_reset():
    client, server = pair()
    client.sendall(b"unread")
    wait_for(server, select.POLLIN)
    server.close()
    wait_for(client, select.POLLHUP)
    return events(client), name(client.recv, 9), name(client.recv, 9), name(client.send, b"a")


def a_write_to_a_closed_socket():
    client, server = pair()
    server.close()
    wait_for(client, select.POLLRDHUP)
    first = name(client.send, b"a")
    wait_for(client, select.POLLHUP)
    return first, name(client.send, b"a"), name(client.recv, 9)


def no_lingering():
    client, server = pair()
    client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    client.close()
    wait_for(server, select.POLLHUP)
    return name(server.recv, 9)


def a_port_is_in_use():
    server, other = listener(), socket.socket()
    return name(other.bind, server.getsockname()), name(other.bind, ("192.0.2.1", 0)), name(other.getpeername)


def a_port_is_free_again():
    with listener() as server:
        address = server.getsockname()
        client = socket.create_connection(address)
        server.accept()[0].close()
        client.close()
    again = socket.socket()
    again.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    return name(again.bind, address), name(again.listen), socket.create_connection(address).getpeername() == address


def nobody_asks():
    server = listener()
    server.setblocking(False)
    waiting = name(server.accept)
    server.settimeout(SHORT)
    return waiting, name(server.accept), events(server, wait=SHORT)


def much_at_once():
    client, server = pair()
    data = os.urandom(3_000_000)
    thread = threading.Thread(target=lambda: (client.sendall(data), client.close()))
    thread.start()
    got = b"".join(iter(lambda: server.recv(65536), b""))
    thread.join()
    return got == data


def a_full_buffer():
    client, server = pair()
    client.setblocking(False)
    sent = 0
    while isinstance(one := name(client.send, bytes(65536)), int):
        sent += one
        time.sleep(0.001)
    found = events(client, wait=SHORT)
    while server.recv(65536, socket.MSG_DONTWAIT if sent <= 0 else 0):
        sent -= 65536
        if sent <= 65536:
            break
    return one, found, events(client)


def bytes_that_are_looked_at():
    client, server = pair()
    client.sendall(b"abcdef")
    wait_for(server, select.POLLIN)
    return server.recv(3, socket.MSG_PEEK), server.recv(9), name(server.recv, 9, socket.MSG_DONTWAIT)


def both_versions_of_ip():
    server = socket.socket(socket.AF_INET6)
    server.bind(("::", 0))
    server.listen()
    port = server.getsockname()[1]
    old = socket.create_connection((HERE, port))
    new = socket.create_connection(("::1", port))
    return server.accept()[1][0], old.family.name, new.family.name, new.getpeername()[1] == port


def what_options_say():
    client, server = pair()
    client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    options = [(socket.SOL_SOCKET, socket.SO_TYPE), (socket.SOL_SOCKET, socket.SO_DOMAIN), (socket.SOL_SOCKET, socket.SO_PROTOCOL),
               (socket.SOL_SOCKET, socket.SO_ACCEPTCONN), (socket.SOL_SOCKET, socket.SO_ERROR), (socket.IPPROTO_TCP, socket.TCP_NODELAY)]
    return [client.getsockopt(*option) for option in options], listener().getsockopt(socket.SOL_SOCKET, socket.SO_ACCEPTCONN)


def a_child_has_the_socket():
    client, server = pair()
    if os.fork() == 0:
        client.close()
        server.sendall(b"from the child")
        os._exit(0)
    server.close()
    os.wait()
    return client.recv(99), client.recv(99)


def epoll_tells_once():
    client, server = pair()
    epoll = select.epoll()
    epoll.register(server, select.EPOLLIN | select.EPOLLET | select.EPOLLRDHUP)
    client.sendall(b"a")
    first, second = epoll.poll(LONG), epoll.poll(SHORT)
    client.sendall(b"b")
    third = epoll.poll(LONG)
    client.close()
    return [[event for _, event in found] for found in (first, second, third, epoll.poll(LONG))]


for case, look in list(globals().items()):
    if getattr(look, "__module__", None) == "__main__" and look.__code__.co_argcount == 0 and case not in ("events", "pair", "listener"):
        print(f"{case.replace('_', ' ')}: {name(look)}", flush=True)
