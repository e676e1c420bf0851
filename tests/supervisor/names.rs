//! Tests how programs with sockets find each other by names and addresses.

use test_needs::needs;

use super::setup::sample;
use crate::support::binary::{Run, golden};
use crate::support::messages::assert_output;

/// Runs a script in virtual time and by the wall clock. Both must print the same, and end well.
fn in_both_times(script: &str) -> String {
    let [by_steps, by_wall] = ["virtual", "wall"].map(|time| golden(&Run::start(&["--time", time], script).end()));
    assert_eq!(by_steps, by_wall);
    assert!(by_steps.starts_with("exit code: 0\n"), "{by_steps}");
    by_steps
}

#[needs(python3, getent, namespaces, tun, ptrace)]
#[test]
fn a_name_server_knows_all_nodes() {
    let script = r#"run "sleep 600" network=ip
cluster servers=2 clients=1
exec c1 "python3 -S tests/sockets/names.py A:s1 A:S2 AAAA:s1 A:c1 A:s3 A:pypi.org PTR:2.0.0.10.in-addr.arpa PTR:9.0.0.10.in-addr.arpa" within 60s
joinServer 3
exec c1 "python3 -S tests/sockets/names.py A:s3" within 60s
! exec c1 "getent ahosts s4" within 60s
cut c1 s3
exec c1 "getent ahostsv4 s3" within 60s
"#;
    assert_output!(in_both_times(script));
}

/// Relays stand for the hosts outside, so only the name is looked at.
#[needs(python3, namespaces, tun)]
#[test]
fn a_name_server_knows_the_hosts_outside() {
    let script = "run \"sleep 600\" network=ip outside=\"example.org:443\"
cluster servers=1
exec s1 \"python3 -S tests/sockets/names.py A:example.org AAAA:example.org A:example.com\" within 60s
";
    assert_output!(golden(&Run::start(&[], script).end()));
}

/// The server has accepted the connection, answered and closed it before the client knows that it is open.
#[needs(python3, namespaces, ptrace, tun)]
#[test]
fn an_answer_arrives_from_a_server_that_closes_at_once() {
    let script = r#"run "python3 -Sc 'import socket; server = socket.create_server((\"\", 80)); [server.accept()[0].sendall(b\"early\") for _ in range(9)]'" port=80
cluster servers=1 clients=1
exec c1 "python3 -Sc 'import socket; print(socket.create_connection((\"s1\", 80)).recv(9).decode())'" within 60s
"#;
    assert_eq!(in_both_times(script), "exit code: 0\nstdout:\nearly\nstderr:\n");
}

/// Each server takes what its address says, and sees who asks. Programs find addresses of IPv6 when they want only these.
#[needs(python3, namespaces, tun, ptrace)]
#[test]
#[ignore = "slow"]
fn nodes_reach_each_other_over_both_versions_of_ip() {
    let output = ["::", "0.0.0.0", "fd00::{address}"].map(|address| {
        let ask = |node: &str, question: &str| {
            format!("exec {node} \"python3 -S tests/sockets/peers.py ask {question}\" within 60s\n")
        };
        let questions = [("c1", "s1 any"), ("c1", "s1 6"), ("s1", "s1 6"), ("s1", "::1 6"), ("s1", "127.0.0.1 4")];
        let questions = questions.map(|(node, question)| ask(node, question)).concat();
        let run =
            format!("run \"python3 -S tests/sockets/peers.py serve {address}\" port=80\ncluster servers=1 clients=1\n");
        format!("{address}\n{}", in_both_times(&(run + &questions)))
    });
    assert_output!(output.join("\n"));
}

/// IPv4 comes first, because more servers listen there.
#[needs(python3, namespaces, ptrace, tun)]
#[test]
fn names_stand_for_both_addresses_if_the_script_says_so() {
    let look = r#"exec c1 "python3 -Sc 'import socket; print([found[4][0] for found in socket.getaddrinfo(\"s1\", 80, type=1)])'""#;
    for (network, found) in sample(2, [("dual", "['10.0.0.1', 'fd00::a00:1']"), ("ip", "['10.0.0.1']")]) {
        let script = format!("run \"sleep 600\" network={network}\ncluster servers=1 clients=1\n{look} within 60s\n");
        assert_eq!(in_both_times(&script), format!("exit code: 0\nstdout:\n{found}\nstderr:\n"));
    }
}

/// Servers of two programs find each other by names of the user's choice.
#[needs(getent, ptrace)]
#[test]
fn servers_have_names_of_the_users_choice() {
    let script = "run \"sleep 60\" network=ip names=\"db main.db\"\njoinServer 1\njoinServer 2\n\
                  run \"sleep 60\" network=ip names=web\njoinServer 3\n\
                  exec s3 \"getent ahostsv4 db\"\nexec s1 \"getent hosts web\"\n";
    let wrong = "run \"sleep 60\" network=ip names=\"web s1\"\n";
    let output = [script, wrong].map(|script| golden(&Run::start(&[], script).end()));
    assert_output!(output.join("\n"));
}

#[needs(getent, ptrace)]
#[test]
fn names_take_placeholders() {
    let script = "run \"sleep 60\" network=ip names=\"db{id} node-{id-1}\"\ncluster servers=2 clients=1\n\
                  expect exec c1 \"getent ahostsv4 db2\" contains 10.0.0.2\n\
                  expect exec c1 \"getent ahostsv4 node-0\" contains 10.0.0.1\n";
    let output = golden(&Run::start(&[], script).end());
    assert!(output.starts_with("exit code: 0"), "{output}");
    let refused = golden(&Run::start(&[], "run \"sleep 60\" network=ip names=\"{data}\"\n").end());
    assert!(refused.contains("invalid hostname `{data}`"), "{refused}");
}
