//! `--secret-file`: only nodes with the secret are admitted, and the network can neither read nor change their data.

use std::fs::{self, Permissions};
use std::io::Read as _;
use std::net::{Ipv4Addr, TcpListener};
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;
use std::time::{Duration, Instant};

use splitbrain_core::base::NodeName;
use splitbrain_standalone::node::bounds;
use splitbrain_standalone::node::founding::{DiskNumber, DiskStanding};
use test_series::one_of;

use super::harness::wire::{Frame, Introduction, assert_closed, connect, has_more_within, hear, hear_bytes, say};
use super::harness::{Cluster, Plan, Relay, SECRET, WITH_OTHER_SECRET, WITH_SECRET, ended};
use crate::support::messages::assert_output;
use crate::support::sampling::staggered;
use crate::support::waiting::{TIMEOUT, wait_until};

fn contains(bytes: &[u8], text: &str) -> bool {
    bytes.windows(text.len()).any(|window| window == text.as_bytes())
}

/// Starts a cluster in which all connections pass through relays.
fn relayed(plan: &Plan) -> (Cluster, Vec<Relay>) {
    let mut cluster = Cluster::with_secrets(plan.clone());
    let relays: Vec<_> = (1..=plan.servers).map(|server| Relay::to(cluster.port(server))).collect();
    let lines: String =
        (1..).zip(&relays).map(|(id, relay)| format!("server {id} 127.0.0.1:{}\n", relay.port)).collect();
    fs::write(cluster.path(&format!("lab-{}.txt", plan.servers)), format!("cluster lab\n{lines}")).unwrap();
    for server in 1..=plan.servers {
        cluster.start_with(server, &["--listen", &format!("127.0.0.1:{}", cluster.port(server))]);
    }
    (cluster, relays)
}

fn single_server() -> Plan {
    Plan { servers: 1, arguments: WITH_SECRET, ..Plan::of("raft") }
}

#[test]
fn keys_and_values_are_visible_on_the_wire_only_without_a_secret() {
    let cases = [("raft", &[][..]), ("multi-paxos", WITH_SECRET), ("raft", WITH_SECRET), ("gossip", WITH_SECRET)];
    for (protocol, arguments) in cases.into_iter().step_by(one_of(2)) {
        let (cluster, relays) = relayed(&Plan { arguments, ..Plan::of(protocol) });
        let answers = cluster.answers(1, "put private-key private-value\nget private-key\n");
        assert_eq!(answers, ["success", "private-value"]);
        let wire = relays.iter().flat_map(Relay::recordings).collect::<Vec<_>>().concat();
        for text in ["private-key", "private-value", protocol] {
            assert_eq!(contains(&wire, text), arguments.is_empty(), "{text} under {protocol}");
        }
        assert!(!contains(&wire, SECRET));
    }
}

#[test]
fn values_of_any_size_arrive_unchanged() {
    let servers = 3 / one_of(3) as u32;
    let mut cluster = Cluster::with_secrets(Plan { servers, arguments: WITH_SECRET, ..Plan::of("raft") });
    (1..=servers).for_each(|server| cluster.start(server));
    // A Noise message holds 65,519 bytes.
    for size in staggered([65_480, 65_519, 200_000], 3, 1) {
        let value: String = ('a'..='w').cycle().take(size).collect();
        assert!(cluster.answers(1, &format!("put a {value}\nget a\n")) == ["success", &value], "{size}");
    }
    cluster.equal_chains();
}

#[test]
fn a_flipped_bit_closes_the_connection_and_changes_no_value() {
    let (cluster, relays) = relayed(&single_server());
    let mut client = cluster.client(1);
    assert_eq!(client.ask("put 'a' 'intact'"), "success");
    relays[0].flip_a_bit_from_the_server();
    assert_eq!(client.ask("get 'a'"), "intact");
    client.console.wait_for_remark("lost the connection to server 1: received data that fails authentication");
    assert_eq!(client.ask("get 'a'"), "intact");
}

/// Returns all that a client has sent to the server for one `put`.
fn recorded_put(cluster: &Cluster, relay: &Relay) -> Vec<u8> {
    assert_eq!(cluster.answers(1, "put 'a' 1\n"), ["success"]);
    relay.recordings().swap_remove(0)
}

/// Returns the first frame of a recording, with its length field.
fn first_frame(recording: &[u8]) -> &[u8] {
    &recording[..4 + u32::from_be_bytes(*recording.first_chunk().unwrap()) as usize]
}

#[test]
fn a_replayed_connection_gets_a_reply_and_nothing_else() {
    let (cluster, relays) = relayed(&single_server());
    let recording = recorded_put(&cluster, &relays[0]);
    let mut stream = connect(cluster.port(1));
    say(&mut stream, &recording);
    assert!(hear_bytes(&mut stream).is_some());
    // An admitted client would get the server's introduction.
    assert_eq!(stream.read(&mut [0]).unwrap_or(0), 0);
}

#[test]
fn a_plaintext_introduction_gets_only_a_refusal_and_changes_nothing() {
    let mut cluster = Cluster::with_secrets(Plan { arguments: WITH_SECRET, ..Plan::by_port("raft") });
    cluster.start_with(1, &["--found"]);
    let server = Introduction::of_server("raft", 2, DiskStanding { disk: DiskNumber(1), founding: None });
    for introduction in [server, Introduction::of_client("raft", 1)] {
        let mut stream = connect(cluster.port(1));
        say(&mut stream, &introduction.bytes());
        assert!(matches!(hear(&mut stream), Some(Frame::Refused(why)) if why.contains("--secret-file")));
        assert_eq!(hear_bytes(&mut stream), None);
    }
    assert_eq!(cluster.ask(1, "print depth"), [""; 0], "it has not bootstrapped");
    assert!(!cluster.data(1).join("members.json").exists());
}

#[test]
fn servers_with_different_secrets_say_so_once_on_both_sides() {
    let cases = [
        (WITH_SECRET, WITH_OTHER_SECRET, "a connection from 127.0.0.1", "it has a different secret"),
        (WITH_SECRET, &[], "server 2 from 127.0.0.1", "it has no secret, but one is required"),
        (&[], WITH_SECRET, "a connection", "it has a secret, but the server has none"),
    ];
    for (first, second, who, why) in cases.into_iter().step_by(one_of(2)) {
        let mut cluster = Cluster::with_secrets(Plan::of("raft"));
        let relay = Relay::to(cluster.port(1));
        let lines = format!("server 1 127.0.0.1:{}\nserver 2 127.0.0.1:{}\n", relay.port, cluster.port(2));
        fs::write(cluster.path("lab-3.txt"), lines).unwrap();
        cluster.start_with(1, &[first, &["--listen", &format!("127.0.0.1:{}", cluster.port(1))]].concat());
        cluster.start_with(2, second);
        wait_until("several attempts", || relay.recordings().len() >= 2 * 4);
        for (server, expected) in
            [(1, format!("refused {who}: {why}")), (2, format!("server 1 refused server 2: {why}"))]
        {
            let mut console = cluster.take(server);
            console.type_line("exit");
            assert_eq!(console.wait_until_it_leaves().1, Some(0));
            let refusals: Vec<_> = console.remarks().into_iter().filter(|line| line.contains("refused")).collect();
            assert!(matches!(&refusals[..], [only] if only.starts_with(&expected)), "{refusals:?}");
        }
    }
}

/// A node without a secret reads the kind and the version of a first frame, and refuses another version with a reason.
#[test]
fn a_client_with_a_secret_announces_another_version_and_never_falls_back() {
    let cluster = Cluster::with_secrets(Plan { servers: 1, arguments: WITH_SECRET, ..Plan::of("raft") });
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, cluster.port(1))).unwrap();
    let servers = vec![NodeName::server(1)];
    let standing = DiskStanding { disk: DiskNumber(1), founding: None };
    let plain = Introduction { cluster: "lab".to_owned(), servers, ..Introduction::of_server("raft", 1, standing) };
    for (reply, expected) in [
        (Frame::Refused("the peer uses version 2".to_owned()), "server 1 refused client 1: the peer uses version 2"),
        (Frame::Introduction(plain), "refused server 1: it has no secret"),
    ] {
        let mut client = cluster.client(1);
        client.begin("put 'a' 1");
        let (mut stream, _) = listener.accept().unwrap();
        stream.set_read_timeout(Some(TIMEOUT)).unwrap();
        let first = hear_bytes(&mut stream).unwrap();
        assert_eq!(postcard::from_bytes(&first), Ok((0u32, "splitbrain", 2u32)));
        say(&mut stream, &reply.bytes());
        while let Some(frame) = hear(&mut stream) {
            assert!(matches!(frame, Frame::Refused(_)), "{frame:?}");
        }
        assert_eq!(client.console.wait_until_it_leaves().1, Some(3));
        client.console.wait_for_remark(expected);
    }
}

#[test]
fn unauthenticated_connections_evict_only_each_other_and_print_a_bounded_number_of_lines() {
    let (mut cluster, relays) = relayed(&single_server());
    let recording = recorded_put(&cluster, &relays[0]);
    let mut client = cluster.client(2);
    assert_eq!(client.ask("get 'a'"), "1");
    // Connections wait for their introduction both before and after a replayed offer.
    let open = |index: usize| {
        let mut stream = connect(cluster.port(1));
        if index.is_multiple_of(one_of(128)) {
            say(&mut stream, first_frame(&recording));
            assert!(hear_bytes(&mut stream).is_some());
        }
        stream
    };
    let waiting: Vec<_> = (0..=bounds::UNKNOWN_CONNECTIONS).map(open).collect();
    // After a later round trip, the server has closed the oldest connection. Waiting for that would let it time out.
    assert_eq!(client.ask("get 'a'"), "1");
    assert!(has_more_within(&waiting[0], Duration::from_millis(500)));
    for number in 0..3 * bounds::REFUSALS {
        let mut stream = connect(cluster.port(1));
        say(&mut stream, &Introduction::of_client("raft", number as u32).bytes());
        assert_closed(&mut stream);
    }
    assert_eq!(client.ask("get 'a'"), "1");
    assert!(!client.console.remarks().concat().contains("lost the connection"));
    assert_eq!(cluster.answers(3, "get 'a'\n"), ["1"]);
    cluster.server(1).wait_for_remark("too many refused connections");
    assert!(cluster.server(1).remarks().len() < bounds::REFUSALS + 10);
}

#[test]
#[ignore = "slow"]
fn a_handshake_that_trickles_in_is_closed() {
    let (cluster, relays) = relayed(&single_server());
    let recording = recorded_put(&cluster, &relays[0]);
    let mut stream = connect(cluster.port(1));
    // The longest message follows a valid offer, a byte at a time.
    say(&mut stream, &[first_frame(&recording), &[0xff, 0xff]].concat());
    assert!(hear_bytes(&mut stream).is_some());
    let until = Instant::now() + TIMEOUT;
    while !has_more_within(&stream, Duration::from_millis(200)) && stream.take_error().unwrap().is_none() {
        assert!(Instant::now() < until, "the connection stays open");
        say(&mut stream, &[0]);
    }
    assert_closed(&mut stream);
}

#[test]
fn the_secret_is_in_no_output_or_file() {
    let mut cluster = Cluster::with_secrets(single_server());
    cluster.start_with(1, &["--debug=all", "--record", "server.record"]);
    let output = ended(cluster.client_command(&["1", "--debug=all", "--record", "client.record"]), "put a 1\n");
    assert_eq!(output.stdout, b"success\n");
    let mut outputs = vec![output.stderr, cluster.server(1).remarks().concat().into_bytes()];
    cluster.leave(1);
    outputs.extend(["server.record", "client.record"].map(|name| fs::read(cluster.path(name)).unwrap()));
    assert!(outputs.iter().all(|output| !output.is_empty() && !contains(output, SECRET)));
}

#[test]
fn a_benchmark_uses_the_secret() {
    let mut cluster = Cluster::with_secrets(single_server());
    cluster.start(1);
    for (arguments, code) in [(WITH_SECRET, 0), (WITH_OTHER_SECRET, 3), (&[], 3)] {
        let plan = Plan { arguments, ..single_server() };
        let output = ended(cluster.client_command_of(&plan, &["bench", "--clients", "4", "--operations", "40"]), "");
        assert_eq!(output.status.code(), Some(code), "{output:?}");
    }
}

/// If all clients connected at once, each would be closed before its key exchange had ended.
#[test]
#[ignore = "slow"]
fn a_benchmark_with_the_most_clients_connects() {
    let mut cluster = Cluster::with_secrets(Plan { arguments: WITH_SECRET, ..Plan::of("gossip") });
    (1..=3).for_each(|server| cluster.start(server));
    let output = ended(cluster.client_command(&["bench", "--clients", "1000", "--operations", "1000"]), "");
    assert_eq!(output.status.code(), Some(0), "{output:?}");
}

#[test]
fn secret_files_are_checked_before_anything_starts() {
    let cluster = Cluster::planned(Plan::by_port("raft"));
    fs::create_dir(cluster.path("directory")).unwrap();
    for (name, contents) in [("empty", "\n"), ("short", "hunter2\n"), ("large", &"x".repeat(5000)), ("public", SECRET)]
    {
        fs::write(cluster.path(name), contents).unwrap();
        fs::set_permissions(cluster.path(name), Permissions::from_mode(0o640)).unwrap();
    }
    let shown = |what: &str, command: Command| {
        let output = ended(command, "");
        format!("{what}\nexit code: {:?}\n{}", output.status.code(), String::from_utf8_lossy(&output.stderr))
    };
    let server = |file| shown(file, cluster.server_command(&["1", "--secret-file", file]));
    let client = |file| shown(file, cluster.client_command(&["1", "--secret-file", file]));
    let texts = [
        server("missing"),
        server("directory"),
        server("empty"),
        client("short"),
        client("large"),
        client("public"),
        shown("server without an id", cluster.server_command(&["--secret-file", "public"])),
        shown("client without an id", cluster.client_command(&["--secret-file", "public"])),
    ];
    assert_output!(texts.join("\n"));
    assert!(!cluster.path("data").exists());
}
