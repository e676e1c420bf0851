//! HTTP requests in place of commands, `setup`, and what `checkup` says about a wrong description.

use test_needs::needs;

use super::{assert_says, master, run};
use crate::support::project::Project;

/// One server with one thread. It serves only after a request to `/init`, whose first attempt fails.
const SERVER: &str = r#"
import json
from http.server import BaseHTTPRequestHandler, HTTPServer
from urllib.parse import unquote
store, blocks, inits = {}, [], []
class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    def respond(self):
        body = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "{}")
        _, part, key = (self.path + "/").split("/")[:3]
        key = unquote(key)
        if part == "init": inits.append(1)
        if len(inits) < 2: return 503, "not initialized"
        if part != "kv": return 200, {"store": store, "chain": blocks, "leads": True}
        if self.command != "PUT" and key not in store: return 404, None
        if self.command == "GET": return 200, {"data": {"value": store[key]}}
        if self.command == "POST" and store[key] != body["from"]: return 409, None
        store[key] = body["to"]
        blocks.append([key, body["to"]])
        return 200, "stored"
    def do_GET(self):
        status, result = self.respond()
        text = json.dumps(result).encode()
        self.send_response(status); self.send_header("Content-Length", len(text)); self.end_headers()
        self.wfile.write(text)
    do_PUT = do_POST = do_GET
HTTPServer(("", 8080), Handler).serve_forever()
"#;

const SYSTEM: &str = r#"run "python3 server.py" agreement consensus port=8080 servers=1 setup="POST http://localhost:8080/init" read="GET http://{name}:8080/kv/{key} field=data.value" write="PUT http://{name}:8080/kv/{key} json='{\"to\":\"{value}\"}'" cas="POST http://{name}:8080/kv/{key} json='{\"from\":\"{from}\",\"to\":\"{to}\"}'" store="GET http://{name}:8080/state field=store" chain="GET http://{name}:8080/state field=chain"
role "GET http://{name}:8080/state field=leads ok=true"
"#;

fn project_with(system: &str) -> Project {
    Project::with_files(&[("server.py", SERVER), ("my-store.txt", system)])
}

#[needs(python3, ptrace)]
#[test]
fn requests_give_every_part() {
    let script = "cluster servers=1 clients=2\nmust put c1 a/b? x\"&y\nget c2 a/b?\nget c1 other\n! cas c1 a/b? 1 2\n\
                  must put c2 n 1\nmust cas c1 n 1 2\nexpect leader == s1\nsnapshot state\nworkload lin-kv time=2s\n";
    let output = run(&project_with(SYSTEM), script);
    assert_says(&output, 0, "a/b?:x\"&y\nother:ERR_KEY\n");
    assert_says(&output, 0, "  3 [\"n\",\"2\"]\n");
    assert_says(&output, 0, "note: testing the system of my-store.txt");
}

#[needs(python3, ptrace)]
#[test]
fn doctor_tries_each_part_and_counts_scenarios() {
    insta::assert_snapshot!(master(&project_with(SYSTEM), "doctor --system my-store.txt"));
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn doctor_names_the_first_wrong_line() {
    for (right, wrong, parts) in [
        ("field=data.value", "field=value", ["`read` does not work", "has no field `value`: {"]),
        (
            " field=data.value",
            "",
            ["expected: the value `4711`", "look at:  my-store.txt:1, `read=` in the line `run`"],
        ),
        ("field=store", "field=stores", ["`store` does not work", "GET http://{name}:8080/state field=stores"]),
        ("field=chain", "field=leads", ["`chain` does not work", "at s1, `true`, as before the write"]),
        ("ok=true", "ok=yes", ["`leader` does not work", ", the line `role`"]),
        ("8080/init", "8080/start", ["the `setup` command", "HTTP status 503: \"not initialized\""]),
    ] {
        let output = master(&project_with(&SYSTEM.replace(right, wrong)), "doctor --system my-store.txt");
        for part in parts {
            assert_says(&output, 1, part);
        }
    }
}

#[test]
fn a_request_that_cannot_work_is_refused() {
    for (right, wrong, part) in [
        ("GET http://{name}", "GET http://s1", "its host must be `{name}`"),
        ("GET http:", "GET https:", "begins with `http://`"),
        ("{name}:8080/kv", "{name}:http/kv", "`http` is not a port"),
        ("ok=true", "ok=(", "invalid regular expression in `ok`"),
        ("servers=1", "network=localhost", "has the same port for all servers"),
        ("servers=1", "servers=2", "this script starts 1 server, but the system needs 2"),
    ] {
        assert_says(&run(&project_with(&SYSTEM.replace(right, wrong)), "cluster servers=1\n"), 2, part);
    }
}

#[needs(python3, ptrace)]
#[test]
fn a_response_that_is_not_understood_is_no_violation() {
    let project = project_with(&SYSTEM.replace("field=data.value\"", "field=value\" timeout=1s"));
    let output = run(&project, "cluster servers=1 clients=1\nmust put c1 x 1\nverify all\n");
    assert_says(&output, 5, "a response was not understood, so check the system file: s1: its response has no field");
}
