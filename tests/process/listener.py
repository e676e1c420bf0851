"""`listener.py PORT` accepts connections and closes them. It starts faster than the servers of Python's library."""

import socket
import sys

port = int(sys.argv[1])
listener = socket.create_server(("", port))
print("listening on port", port, flush=True)
while True:
    listener.accept()[0].close()
