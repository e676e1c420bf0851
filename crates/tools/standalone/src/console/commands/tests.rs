//! Tests all spellings of the courses at both consoles, and the errors for other lines.

use splitbrain_commands::ShownState;
use splitbrain_core::store::{Operation, Value};
use test_series::one_of;

use super::*;

const S: fn(u32) -> NodeName = NodeName::server;

fn reader(node: NodeName) -> ConsoleReader {
    ConsoleReader::new(node, &[S(1), S(2), S(3)])
}

fn order(node: NodeName, line: &str) -> ConsoleCommand {
    let order = reader(node).read(1, line).unwrap_or_else(|why| panic!("{line}\n{why}"));
    order.unwrap_or_else(|| panic!("{line} is nothing"))
}

fn at_server(line: &str) -> ConsoleCommand {
    order(S(1), line)
}

fn at_client(line: &str) -> ConsoleCommand {
    order(NodeName::client(1), line)
}

fn servers<const N: usize>(numbers: [u32; N]) -> BTreeSet<NodeName> {
    numbers.into_iter().map(S).collect()
}

#[test]
fn operations_accept_every_literal_syntax() {
    let get = |key: Value| ConsoleCommand::Operation(Operation::Get { key });
    let put = |key: &str, value: &str| {
        ConsoleCommand::Operation(Operation::Put { key: key.into(), value: Value::from_literal(value).unwrap() })
    };
    for line in ["get \"a\"", "get 'a'", "get('a')", "Operation(get, 'a')", "Operation get 'a'", "  get 'a' # why"] {
        assert_eq!(at_client(line), get("a".into()), "{line}");
    }
    assert_eq!(at_client("get 1"), get(Value::Integer(1)));
    for line in ["put 'a' {'key1':'val1'}", "put('a', {'key1':'val1'})", "Operation(put, 'a', {'key1':'val1'})"] {
        assert_eq!(at_client(line), put("a", "{'key1': 'val1'}"), "{line}");
    }
    let cas = Operation::Cas { key: "a".into(), from: Value::Integer(1), to: "b".into() };
    assert_eq!(at_client("cas 'a' 1 'b'"), ConsoleCommand::Operation(cas.clone()));
    assert_eq!(at_client("Operation(cas, 'a', 1, 'b')"), ConsoleCommand::Operation(cas));
}

#[test]
fn bare_word_is_parsed_as_string() {
    let put = |value: Value| ConsoleCommand::Operation(Operation::Put { key: "x".into(), value });
    for line in ["put x 3", "put(x, 3)", "Operation(put, x, 3)", "Operation put x 3 # why", "put \"x\" 3"] {
        assert_eq!(at_client(line), put(Value::Integer(3)), "{line}");
    }
    for text in ["v", "2024-01-01", "111-222", "007", "3a", "1.2.3", "a=b", "http://x/y?z=1", "none", "größe", "-"] {
        assert_eq!(at_client(&format!("put x {text}")), put(text.into()), "{text}");
        assert_eq!(at_client(&format!("Operation(put,x,{text})")), put(text.into()), "{text}");
    }
    for literal in ["None", "True", "-3", "0x10", "1.5", "'3'", "r'a b'", "set()", "(1, 'a')"] {
        assert_eq!(at_client(&format!("put x {literal}")), put(Value::from_literal(literal).unwrap()), "{literal}");
    }
}

#[test]
fn client_console_parses_attach_nominate_and_exit() {
    for line in ["reconnect 2", "reconnect(2)", "reconnect s2", "joinClient 2"] {
        assert_eq!(at_client(line), ConsoleCommand::Attach(S(2)), "{line}");
    }
    for line in ["nominate 2", "nominate(2)", "nominate s2"] {
        assert_eq!(at_client(line), ConsoleCommand::Nominate(S(2)), "{line}");
    }
    for line in ["e", "exit", "quit", "exit()", "leave"] {
        assert_eq!(at_client(line), ConsoleCommand::Leave, "{line}");
    }
    // Servers and clients are numbered separately, so client 1 can name server 1.
    assert_eq!(at_client("nominate 1"), ConsoleCommand::Nominate(S(1)));
}

#[test]
fn server_console_parses_kill_exit_and_nominate() {
    assert_eq!(at_server("failProcess"), ConsoleCommand::Fail);
    assert_eq!(at_server("kill"), ConsoleCommand::Fail);
    for line in ["e", "exit", "quit"] {
        assert_eq!(at_server(line), ConsoleCommand::Leave, "{line}");
    }
    assert_eq!(at_server("nominate"), ConsoleCommand::Nominate(S(1)));
    assert_eq!(at_server("nominate 2"), ConsoleCommand::Nominate(S(2)));
    assert_eq!(at_server("nominate(1)"), ConsoleCommand::Nominate(S(1)));
}

#[test]
fn a_link_is_named_by_its_other_end_or_by_both_and_an_end_may_be_a_port() {
    for line in
        ["failLink(1, 3)", "failLink 1 3", "failLink 3", "failLink 3 1", "failLink s3", "failLink 8003", "cut 3"]
    {
        assert_eq!(at_server(line), ConsoleCommand::Cut(servers([3])), "{line}");
    }
    for line in ["failLink(8001, 8003)", "failLink 5001 3", "failLink 9003"] {
        assert_eq!(at_server(line), ConsoleCommand::Cut(servers([3])), "{line}");
    }
    for line in ["failLink 2,3", "failLink *", "failLink 1 2,3"] {
        assert_eq!(at_server(line), ConsoleCommand::Cut(servers([2, 3])), "{line}");
    }
    for line in ["fixLink(1, 3)", "fixLink 1 3", "fixLink 3", "fixLink 8003", "mend 3"] {
        assert_eq!(at_server(line), ConsoleCommand::Mend(servers([3])), "{line}");
    }
}

#[test]
fn client_name_is_accepted_even_if_client_is_not_running() {
    let client = || BTreeSet::from([NodeName::client(7)]);
    for line in ["failLink c7", "failLink(1, c7)", "failLink c7 s1", "failLink(8001, c7)", "cut c7"] {
        assert_eq!(at_server(line), ConsoleCommand::Cut(client()), "{line}");
    }
    assert_eq!(at_server("fixLink(1, c7)"), ConsoleCommand::Mend(client()));
    assert_eq!(at_server("failLink 2,c1"), ConsoleCommand::Cut([S(2), NodeName::client(1)].into()));
    for (line, help) in [
        ("failLink 2 c7", "type it at the console of server 2"),
        ("failLink c1 c2", "both are clients"),
        ("failLink 7", "server 7 is not in the cluster"),
        ("nominate c1", "error: "),
    ] {
        let error = reader(S(1)).read(1, line).unwrap_err();
        assert!(error.contains(help), "{line}: {error}");
    }
}

#[test]
fn known_port_resolves_to_its_server() {
    let ports = [(S(1), 7000), (S(2), 7001), (S(3), 7003), (S(4), 7003)];
    let mut reader = ConsoleReader::new(S(1), &[1, 2, 3, 4].map(S)).with_ports(ports);
    let mut read = |line| reader.read(1, line).map(|order| order.unwrap());
    for line in ["failLink 7001", "failLink(7000, 7001)", "failLink 1 7001"] {
        assert_eq!(read(line).unwrap(), ConsoleCommand::Cut(servers([2])), "{line}");
    }
    assert_eq!(
        read("failLink 9003").unwrap(),
        ConsoleCommand::Cut(servers([3])),
        "nobody listens there: as in the courses"
    );
    // Two servers on different machines have the same port, so the port names neither.
    assert!(read("failLink 7003").unwrap_err().starts_with("error: server 7003 is not in the cluster"));
}

#[test]
fn a_server_connects_to_all_others_but_those_that_are_named() {
    let connect = |but| ConsoleCommand::Connect { but };
    for line in ["c", "reconnect", "connect"] {
        assert_eq!(at_server(line), connect(servers([])), "{line}");
    }
    for line in ["reconnect 2 3", "reconnect(2, 3)", "c s3 s2"] {
        assert_eq!(at_server(line), connect(servers([2, 3])), "{line}");
    }
}

#[test]
fn state_commands_are_parsed_under_all_aliases() {
    let parts = [
        (ShownState::Blockchain, &["printBlockchain", "print blockchain", "print bc", "printBlockchain()"][..]),
        (ShownState::Store, &["printKVStore", "print kv", "printStore"]),
        (ShownState::Queue, &["printQueue", "print rq"]),
        (ShownState::Depth, &["print depth", "printDepth"]),
        (ShownState::BrokenLinks, &["print brokenLinks", "printBrokenLinks"]),
        (ShownState::Log, &["printLog"]),
        (ShownState::Role, &["printRole"]),
    ];
    for (shown, lines) in parts {
        for line in lines {
            assert_eq!(at_server(line), ConsoleCommand::Show(shown), "{line}");
        }
    }
}

#[test]
fn blank_lines_and_comments_are_ignored() {
    for line in ["", "  \t", "# a comment", "// another"] {
        assert_eq!(reader(S(1)).read(1, line), Ok(None), "{line}");
    }
}

/// Each line is parsed by itself: no line affects the next one.
#[test]
fn reader_accepts_repeated_commands_after_errors() {
    let mut reader = reader(NodeName::client(1));
    for number in 1..100 {
        assert!(reader.read(number, "get [a]").is_err());
        assert!(reader.read(number, "reconnect 7").is_err());
        assert_eq!(reader.read(number, "reconnect 2"), Ok(Some(ConsoleCommand::Attach(S(2)))));
        assert_eq!(reader.read(number, "e"), Ok(Some(ConsoleCommand::Leave)));
    }
}

#[test]
fn arbitrary_input_does_not_panic() {
    let words =
        ["s1:", "c9:", "é:", "!", "!e", "(", ")", "print", "Operation", "nominate", "cut", "\"", "'", "->", "*"];
    for (index, one) in words.into_iter().enumerate() {
        for other in words.into_iter().skip(index % one_of(5)).step_by(one_of(5)) {
            for node in [S(1), NodeName::client(1), NodeName::client(999)] {
                for line in [format!("{one} {other}"), format!("{one}{other}"), format!("é{one}({other}")] {
                    let _ = reader(node).read(1, &line);
                }
            }
        }
    }
}

#[test]
fn help_points_to_console_that_has_the_command() {
    let asked = |node, line| reader(node).read(1, line).unwrap_err();
    let put = asked(S(1), "help put");
    assert!(put.starts_with("`put` is only available at a client console: "), "{put}");
    let fail = asked(NodeName::client(1), "help failLink");
    assert!(fail.starts_with("`failLink` is only available at a server console: "), "{fail}");
    let near = asked(S(1), "help printt");
    assert!(near.starts_with("unknown server command `printt`"), "{near}");
}

#[test]
fn command_names_are_specific_to_the_console() {
    let names = reader(NodeName::client(1)).names();
    assert_eq!(
        names,
        [
            "Operation cas",
            "Operation get",
            "Operation put",
            "cas",
            "e",
            "exit",
            "get",
            "help",
            "joinClient",
            "leave",
            "nominate",
            "put",
            "quit",
            "reconnect"
        ]
    );
    assert!(reader(S(1)).names().contains(&"print bc"));
    assert_eq!(reader(S(1)).prompt(), "server 1> ");
}
