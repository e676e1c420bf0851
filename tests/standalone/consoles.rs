//! All names and forms of console commands, typed at real consoles.

use std::collections::BTreeSet;

use super::harness::{Cluster, Plan, ended, under_at_least};

#[test]
fn server_state_is_shown_by_every_command_alias() {
    under_at_least("raft", |protocol| {
        let mut cluster = Cluster::running(&Plan::of(protocol));
        assert!(cluster.ask(1, "print bc").is_empty());
        let mut client = cluster.client(1);
        assert_eq!(client.ask("put 'a' 1"), "success");
        assert_eq!(client.ask("get 'a'"), "1");
        cluster.equal_chains();
        for server in 1..=3 {
            let chain = cluster.ask(server, "printBlockchain");
            assert_eq!(chain.len(), 2);
            assert!(chain[0].starts_with("1 put a =1 client=c1 request=1 nonce="), "{chain:?}");
            assert!(chain[1].starts_with("2 get a client=c1 request=2 nonce="), "{chain:?}");
            for name in ["print blockchain", "print bc", "  printBlockchain  "] {
                assert_eq!(cluster.ask(server, name), chain, "{name}");
            }
            for name in ["printKVStore", "print kv", "printStore"] {
                assert_eq!(cluster.ask(server, name), ["a:1"], "{name}");
            }
            for name in ["printDepth", "print depth"] {
                assert_eq!(cluster.ask(server, name), ["2"], "{name}");
            }
            for name in ["printQueue", "print rq", "printBrokenLinks", "print brokenLinks", "", "# nothing"] {
                assert!(cluster.ask(server, name).is_empty(), "{name}");
            }
            let log = cluster.ask(server, "printLog");
            assert!(log[0].starts_with("1 put a =1 client=c1 request=1 decided"), "{log:?}");
        }
        assert_eq!(cluster.server(1).remarks().iter().filter(|line| line.contains("error")).count(), 0);
    });
}

#[test]
fn links_are_cut_and_restored_in_every_form() {
    let mut cluster = Cluster::running(&Plan::of("multi-paxos"));
    cluster.leader();
    let broken = ["s1 s2"];
    let port = |cluster: &Cluster, number| cluster.port(number).to_string();
    let (one, two) = (port(&cluster, 1), port(&cluster, 2));
    let pairs =
        ["(1, 2)", "(2,1)", " 1 2", " 2", " s1 s2", &format!(" {two}"), &format!("({one}, {two})")].map(str::to_owned);
    for pair in &pairs {
        assert!(cluster.ask(1, &format!("failLink{pair}")).is_empty());
        assert_eq!(cluster.ask(1, "print brokenLinks"), broken, "failLink{pair}");
        assert!(cluster.ask(1, &format!("fixLink{pair}")).is_empty());
        assert!(cluster.ask(1, "print brokenLinks").is_empty(), "fixLink{pair}");
    }
    for all in ["reconnect", "c", "connect", "reconnect 1"] {
        assert!(cluster.ask(1, "failLink 2").is_empty());
        assert!(cluster.ask(1, all).is_empty());
        assert!(cluster.ask(1, "print brokenLinks").is_empty(), "{all}");
    }
    assert!(cluster.ask(1, "reconnect 2").is_empty());
    assert_eq!(cluster.ask(1, "print brokenLinks"), broken);
    assert!(cluster.ask(1, "c 3").is_empty());
    assert_eq!(cluster.ask(1, "print brokenLinks"), ["s1 s3"], "the exceptions replace all earlier cuts");
    assert!(cluster.ask(1, "reconnect").is_empty());
    assert!(cluster.ask(1, "failLink 2").is_empty());
    assert!(cluster.ask(1, "failLink 3").is_empty());
    assert!(cluster.ask(1, "reconnect 2 3").is_empty());
    assert_eq!(cluster.ask(1, "print brokenLinks"), ["s1 s2", "s1 s3"]);
    assert!(cluster.ask(1, "reconnect 2").is_empty());
    assert_eq!(cluster.ask(1, "print brokenLinks"), broken);
    cluster.ask(1, "failLink 2");
    cluster.server(1).wait_for_remark("the link s1 s2 is already cut");
    cluster.ask(1, "fixLink 3");
    cluster.server(1).wait_for_remark("the link s1 s3 is not cut");
}

#[test]
fn an_error_at_a_console_is_explained_and_the_next_line_is_executed() {
    let mut cluster = Cluster::running(&Plan::of("raft"));
    let mut client = cluster.client(1);
    for (line, sentence) in [
        ("gte 'a'", "unknown command `gte`"),
        ("get [a]", "found the unquoted word `a`"),
        ("put 'a'", "`put` is missing a value"),
        ("reconnect 7", "server 7 is not in the cluster"),
    ] {
        client.console.ask(line);
        client.console.wait_for_remark(sentence);
    }
    assert_eq!(client.ask("put 'a' 1"), "success");
    cluster.ask(2, "failLink(1, 3)");
    cluster.server(2).wait_for_remark("can only change the links of s2,");
    assert!(cluster.ask(2, "help").iter().any(|line| line.starts_with("failProcess")));
}

/// A script that pipes lines sees only the exit code.
#[test]
fn an_error_in_piped_lines_shows_in_the_exit_code() {
    let cluster = Cluster::running(&Plan { servers: 1, ..Plan::of("raft") });
    for (lines, out, code) in [
        ("put a 1\nget a\n", "success\n1\n", 0),
        ("putt a 1\nget a\n", "1\n", 2),
        ("get a\nget\nexit\nget a\n", "1\n", 2),
        ("get nothing\n", "KEY_DOES_NOT_EXIST\n", 0),
    ] {
        let output = ended(cluster.client_command(&["1"]), lines);
        let printed = (String::from_utf8(output.stdout).expect("text"), output.status.code());
        assert_eq!(printed, (out.to_owned(), Some(code)), "{lines}");
    }
    let other = Cluster::planned(Plan { servers: 1, ..Plan::of("raft") });
    for (lines, code) in [("print kv\n", 0), ("print vk\n", 2), ("print vk\nprint kv\ne\n", 2)] {
        assert_eq!(ended(other.server_command(&["1"]), lines).status.code(), Some(code), "{lines}");
    }
}

/// With `--debug` one can follow a put through a server.
#[test]
fn messages_are_shown_once_and_whole_and_without_heartbeats() {
    under_at_least("multi-paxos", |protocol| {
        let mut cluster = Cluster::planned(Plan::of(protocol));
        cluster.start_with(1, &["--debug"]);
        [2, 3].into_iter().for_each(|server| cluster.start(server));
        let value = "long".repeat(200);
        assert_eq!(cluster.answers(1, &format!("put key {value}\n")), ["success"]);
        cluster.server(1).wait_for_remark(&value);
        let shown = cluster.server(1).remarks();
        let with_value: Vec<_> = shown.iter().filter(|line| line.contains(&value)).collect();
        assert!(with_value.iter().all(|line| line.contains(" s1 ") && line.ends_with('}')), "{with_value:?}");
        // A leader sends the same to both others at one instant.
        let sent: Vec<_> = with_value.iter().filter(|line| line.contains(" s1 -> s")).collect();
        let instants: BTreeSet<_> = sent.iter().map(|line| line.split(' ').next()).collect();
        assert_eq!(instants.len(), sent.len(), "{with_value:?}");
        assert!(!shown.iter().any(|line| line.contains("heartbeat") || line.contains("\"type\"")), "{shown:?}");
    });
}
