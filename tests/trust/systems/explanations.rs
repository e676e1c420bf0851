//! What a failure says about the connections and the logs of servers with sockets.

use test_needs::needs;

use super::{assert_says, run};
use crate::support::project::Project;

/// Copies each write to the other server. Its second argument is its bug.
const SERVER: &str = r#"
import socket, socketserver, sys
name, bug = sys.argv[1:]
store, links = {}, []

class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            verb, *words = line.decode().split()
            if verb in ("put", "copy"):
                store[words[0]] = str(int(words[1])) if bug == "numbers" else words[1]
            if verb == "put" and bug != "alone":
                try:
                    if not links:
                        links.append(socket.create_connection(("s2", 7001 if bug == "port" else 7000), 1))
                    links[0].sendall(f"copy {words[0]} {words[1]}\n".encode())
                except OSError:
                    pass
            if verb == "get":
                self.wfile.write(store.get(words[0], "").encode())
            if verb != "copy":
                self.wfile.write(b"\n")

socketserver.ThreadingTCPServer(("", 7000), Handler).serve_forever()
"#;

const CLIENT: &str = r#"
import socket, sys
link = socket.create_connection((sys.argv[1], 7000))
link.sendall((" ".join(sys.argv[2:]) + "\n").encode())
response = link.makefile().readline()
print(response, end="")
sys.exit(0 if response else "no response")
"#;

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn a_failure_names_missing_connections_and_exceptions() {
    let project = Project::with_files(&[("server.py", SERVER), ("client.py", CLIENT)]);
    let try_bug = |bug: &str, faults: &str| {
        let script = format!(
            "run \"python3 -S server.py {{name}} {bug}\" port=7000 agreement eventual \
             read=\"python3 -S client.py {{name}} get {{key}}\" write=\"python3 -S client.py {{name}} put {{key}} {{value}}\"\n\
             cluster servers=2 clients=2\nmust put c1 x a\n{faults}\nwait 1s\nexpect get c2 x == a\n"
        );
        run(&project, &script)
    };
    assert_says(&try_bug("none", ""), 0, "");
    assert_says(&try_bug("alone", ""), 1, "no server has sent a message to another");
    assert_says(&try_bug("port", ""), 1, "s2 has refused s1 at port 7001");
    assert_says(
        &try_bug("none", "kill s2\nrestart s2\njoinClient c2 s2\nmust put c1 x a"),
        1,
        "s2 has had no connection with another",
    );
    let output = try_bug("numbers", "");
    assert_says(&output, 1, "which leaves its result unknown");
    assert_says(&output, 1, "meanwhile, s1 logged an exception: ValueError");
}
