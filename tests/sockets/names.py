# Asks the name server that /etc/resolv.conf names, as programs with a resolver of their own do.
import socket, sys

TYPES = {"A": 1, "PTR": 12, "AAAA": 28}


def encoded(name):
    return b"".join(bytes([len(part)]) + part.encode() for part in name.split(".")) + b"\0"


def read(kind, data):
    if kind == "PTR":
        return data[1 : 1 + data[0]].decode()
    return socket.inet_ntop(socket.AF_INET if kind == "A" else socket.AF_INET6, data)


def ask(server, kind, name):
    question = b"\x12\x34\x01\0\0\x01\0\0\0\0\0\0" + encoded(name) + bytes([0, TYPES[kind], 0, 1])
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as asking:
        asking.settimeout(30)
        asking.connect((server, 53))
        asking.send(question)
        answer = asking.recv(512)
    assert answer[:2] == question[:2] and answer[12 : len(question)] == question[12:]
    if answer[3] & 15:
        return f"error {answer[3] & 15}"
    found, rest = [], answer[len(question) :]
    for _ in range(answer[7]):
        end = 12 + rest[11]
        found.append(read(kind, rest[12:end]))
        rest = rest[end:]
    return " ".join(found) or "nothing"


[server] = [line.split()[1] for line in open("/etc/resolv.conf") if line.startswith("nameserver")]
for question in sys.argv[1:]:
    print(question, ask(server, *question.split(":")))
