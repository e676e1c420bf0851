# Answers questions over UDP. A client asks until it has all answers, and then several questions at once.
import socket, sys

own = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
if sys.argv[1] == "serve":
    own.bind(("", 53))
    print("Ready", flush=True)
    while True:
        question, client = own.recvfrom(99)
        own.sendto(question, client)

server = (sys.argv[1], 53)
own.settimeout(0.2)
asked = 0
for question in (b"question %d" % number for number in range(20)):
    answer = b""
    while answer != question:
        own.sendto(question, server)
        asked += 1
        try:
            # A doubled answer belongs to an earlier question.
            while answer != question:
                answer = own.recv(99)
        except socket.timeout:
            pass

for number in range(9):
    own.sendto(b"%d" % number, server)
answers = []
try:
    while True:
        answers.append(own.recv(99).decode())
except socket.timeout:
    print(f"20 answers to {asked} questions, then", *(answer for answer in answers if len(answer) == 1))
