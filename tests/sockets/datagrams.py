# Prints what a program finds out about UDP. Linux decides that, so it is the same with and without virtual time.
# The argument says how many sockets it opens and closes in a row.
import ctypes, errno, os, select, socket, struct, sys, threading

HERE = "127.0.0.1"
# In seconds: the limit for what must happen, even on a busy machine, and the wait for what must not.
LONG, SHORT = 60, 0.01


def bound(address=(HERE, 0), family=socket.AF_INET):
    own = socket.socket(family, socket.SOCK_DGRAM)
    own.bind(address)
    return own


def pair():
    client, server = bound(), bound()
    client.connect(server.getsockname())
    return client, server


def closed_to_others():
    """Returns a socket that takes datagrams of its peer only, so that others find its port closed."""
    own, peer = bound(), bound()
    own.connect(peer.getsockname())
    return own, peer


def name(call, *arguments):
    """Returns what a call returns, or the name of its error."""
    try:
        return call(*arguments)
    except OSError as error:
        return errno.errorcode.get(error.errno, type(error).__name__)


def a_datagram_has_a_sender():
    client, server = bound(), bound()
    sent = client.sendto(b"question", server.getsockname())
    text, sender = server.recvfrom(99)
    return sent, text, sender == client.getsockname()


def a_sender_gets_a_port():
    client, server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM), bound()
    client.sendto(b"question", server.getsockname())
    sender = server.recvfrom(99)[1]
    return client.getsockname()[0], client.getsockname()[1] == sender[1], sender[0]


def a_port_has_one_socket():
    first = bound()
    return name(bound, first.getsockname()), name(first.bind, (HERE, 0))


def a_datagram_is_read_once_and_whole():
    client, server = pair()
    for text in (b"first", b"", b"third", b"fourth", b"fifth"):
        client.send(text)
    texts = [server.recv(99, socket.MSG_PEEK), server.recv(2), server.recv(99)]
    # Python returns the datagram's full length, but only the first two bytes are initialized.
    truncated = server.recv(2, socket.MSG_TRUNC)
    texts.append((truncated[:2], len(truncated)))
    message = server.recvmsg(2)
    return texts, message[0], message[2] == socket.MSG_TRUNC, os.read(server.fileno(), 99), name(server.recv, 9, socket.MSG_DONTWAIT)


def every_way_to_send():
    client, server = pair()
    sent = [os.write(client.fileno(), b"write"), os.writev(client.fileno(), [b"wri", b"tev"]), client.sendmsg([b"send", b"msg"])]
    sent.append(client.sendmsg([b"to ", b"an address"], [], 0, server.getsockname()))
    return sent, [server.recvfrom(99) == (text, client.getsockname()) for text in (b"write", b"writev", b"sendmsg", b"to an address")]


def every_way_to_read():
    client, server = pair()
    for text in (b"recvmsg", b"readv", b"recv_into"):
        client.send(text)
    into = [bytearray(2), bytearray(9)]
    message = server.recvmsg(99)
    return message[0], message[3] == client.getsockname(), os.readv(server.fileno(), into), into, server.recv_into(into[1]), into[1]


def the_longest_datagram():
    client, server = pair()
    text = bytes(range(256)) * 256
    sent = name(client.sendto, text[:65507], server.getsockname())
    return sent, server.recv(70000) == text[:65507], name(client.sendto, text[:65508], server.getsockname())


def many_at_once():
    client, server = pair()
    for number in range(100):
        client.send(b"%d" % number)
    return [int(server.recv(9)) for _ in range(100)] == list(range(100))


def a_connected_socket_has_one_peer():
    client, server = pair()
    other = bound()
    other.sendto(b"from another", client.getsockname())
    server.sendto(b"from the peer", client.getsockname())
    client.sendto(b"to another", other.getsockname())
    return client.getpeername() == server.getsockname(), client.recv(99), other.recv(99), name(client.recv, 9, socket.MSG_DONTWAIT)


def nobody_has_the_port():
    own, peer = closed_to_others()
    client = bound()
    client.settimeout(SHORT)
    client.connect(own.getsockname())
    client.send(b"a")
    found = select.select([client], [], [], LONG)[0] == [client]
    return found, name(client.recv, 9), name(client.recv, 9, socket.MSG_DONTWAIT)


def only_a_connected_socket_is_told():
    own, peer = closed_to_others()
    client = bound()
    client.settimeout(SHORT)
    client.sendto(b"a", own.getsockname())
    return name(client.recv, 9)


def a_read_waits():
    client, server = pair()
    threading.Timer(SHORT, client.send, [b"late"]).start()
    text = server.recv(9)
    server.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack("ll", 0, 10_000))
    first = name(server.recv, 9)
    server.settimeout(SHORT)
    return text, first, name(server.recv, 9)


def poll_and_epoll():
    client, server = pair()
    poll, epoll = select.poll(), select.epoll()
    poll.register(server, select.POLLIN | select.POLLOUT)
    epoll.register(server, select.EPOLLIN | select.EPOLLET)
    found = [poll.poll(0), epoll.poll(SHORT)]
    client.send(b"a")
    found += [epoll.poll(LONG), epoll.poll(SHORT), poll.poll(0)]
    client.send(b"b")
    return [[event for _, event in events] for events in found + [epoll.poll(LONG)]]


def addresses_of_ipv6():
    server, client = bound(("::", 0), socket.AF_INET6), bound()
    client.sendto(b"question", (HERE, server.getsockname()[1]))
    text, sender = server.recvfrom(99)
    server.sendto(b"answer", sender)
    return text, sender[0], sender[1] == client.getsockname()[1], client.recv(99)


def a_child_has_the_same_socket():
    client, server = pair()
    if os.fork() == 0:
        client.send(b"from the child")
        os._exit(0)
    os.wait()
    return server.recv(99)


def what_was_sent_outlives_its_socket():
    client, server = pair()
    client.send(b"last words")
    client.close()
    return server.recv(99)


def an_address_that_connect_has_chosen_goes_with_the_peer():
    """Resolvers separate a socket in this way before they try the next address."""
    own = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    own.connect(("127.0.0.1", 9))
    chosen = own.getsockname()[0]
    result = ctypes.CDLL(None).connect(own.fileno(), bytes(16), 16)
    return chosen, result, own.getsockname()[0]


def ports_are_free_again():
    server = bound()
    address = server.getsockname()
    server.close()
    again = bound(address)
    for _ in range(int(sys.argv[1])):
        with bound() as client:
            client.sendto(b"a", address)
        again.recv(9)
    return again.getsockname() == address


for case, look in list(globals().items()):
    if getattr(look, "__module__", None) == "__main__" and look.__code__.co_argcount == 0 and case not in ("pair", "closed_to_others"):
        print(f"{case.replace('_', ' ')}: {name(look)}", flush=True)
