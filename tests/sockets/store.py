# A store that knows as much of the protocol of redis as the gateway uses. With an argument it keeps the values there.
import json, os, socketserver, sys

path = sys.argv[1] if len(sys.argv) > 1 else None
store = json.load(open(path)) if path and os.path.exists(path) else {}


class Handler(socketserver.StreamRequestHandler):
    def word(self):
        return self.rfile.read(int(self.rfile.readline()[1:]) + 2)[:-2].decode()

    def handle(self):
        while head := self.rfile.readline():
            verb, *words = [self.word() for _ in range(int(head[1:]))]
            self.wfile.write(self.answer(verb, words).encode())

    def answer(self, verb, words):
        if verb == "SET":
            return self.set(*words)
        if verb == "GET":
            found = store.get(*words)
            return f"${len(found)}\r\n{found}\r\n" if found else "$-1\r\n"
        if verb != "EVAL":
            return "-ERR unknown command\r\n"
        _, _, key, *values = words
        found = store.get(key)
        if found == values[0]:
            self.set(key, values[1])
            return ":1\r\n"
        return ":0\r\n" if found else ":-1\r\n"

    def set(self, key, value):
        store[key] = value
        if path:
            with open(path + ".new", "w") as file:
                json.dump(store, file)
            os.rename(path + ".new", path)
        return "+OK\r\n"


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = True


Server(("", 6379), Handler).serve_forever()
