//! Tests the syntax and the meaning of lines at consoles.

use splitbrain_core::base::NodeName;
use splitbrain_core::store::Value;

use crate::LineParser;
use crate::tests::{Cut, NODES, Put, TABLE, action, reading};

/// Returns the canonical text of these lines, which follow [`NODES`].
fn read(lines: &str) -> String {
    let text = reading(format!("{NODES}{lines}"));
    text.lines().skip(4).map(|line| format!("{line}\n")).collect()
}

#[test]
fn console_literals_are_canonicalized_like_python_repr() {
    assert_eq!(
        read("c2: put 'a' {'x':1, 'y' : [2,3]}\n2: put(\"it's\", (1, 'a)'))\nc2: put 0x10 -1_0 # {\n"),
        "2: put 'a' {'x': 1, 'y': [2, 3]}\n2: put \"it's\" (1, 'a)')\n2: put 16 -10\n"
    );
    let lines = "c2: put (1, 2) (3)\nc2: put(() , ())\nc2:put 'a'\t'b'//c\n";
    assert_eq!(read(&lines.replace("//c", " //c")), "2: put (1, 2) 3\n2: put () ()\n2: put 'a' 'b'\n");
    assert_eq!(read("put 2 'a' {'x':1}\n"), "put 2 'a' {'x':1}\n");
}

/// Input of a console may begin with a byte-order mark, and may have look-alikes of blanks.
#[test]
fn standalone_console_parses_input() {
    let mut console = LineParser::for_console(&TABLE, NodeName::client(2), &[NodeName::server(1)]);
    let mut value = |line: &str| action::<Put>(&console.parse_line(1, line).unwrap().unwrap()).value.clone();
    assert_eq!(value("\u{feff}put 'a' 1"), Value::Integer(1));
    assert_eq!(value("put\u{a0}\u{2018}a\u{2019}\u{a0}2"), Value::Integer(2));
    assert_eq!(value("put 'a' 'b\u{a0}c'"), Value::text("b\u{a0}c"));
    assert!(console.parse_line(2, "\u{feff}# a comment").unwrap().is_none());
    let errors = console.parse_line(3, "putt\u{a0}'a' 1").err().unwrap();
    assert!(errors[0].help.as_ref().unwrap().contains("a no-break space"), "{errors:?}");
}

#[test]
fn a_canonical_line_means_the_same() {
    let mut parser = LineParser::new(&TABLE);
    for line in NODES.lines() {
        drop(parser.parse_line(1, line).unwrap());
    }
    parser.parse_line(1, "joinServer 10").unwrap();
    let lines = [
        "c2: Operation(put, 'ö', [None])",
        "s0: cut 1",
        "s0: cut(0, 1)",
        "s1: cut 10 0",
        "s1: cut -> 2",
        "s1: cut 0 -> 1",
    ];
    for line in lines {
        let statement = parser.parse_line(2, line).unwrap().unwrap();
        let again = parser.parse_line(2, &statement.canonical()).unwrap().unwrap();
        assert_eq!(again.canonical(), statement.canonical(), "{line}");
        assert_eq!((again.arguments.len(), again.typed_name), (statement.arguments.len(), statement.typed_name));
        assert_eq!(again.console.as_ref().map(|node| node.name), statement.console.as_ref().map(|node| node.name));
    }
}

#[test]
fn a_value_is_the_text_of_a_script_or_the_literal_of_a_console() {
    let mut parser = LineParser::new(&TABLE);
    for line in NODES.lines() {
        drop(parser.parse_line(1, line).unwrap());
    }
    let mut value = |line: &str| action::<Put>(&parser.parse_line(2, line).unwrap().unwrap()).value.clone();
    assert_eq!(value("put 2 a 1"), Value::text("1"));
    assert_eq!(value("c2: put 'a' 1"), Value::Integer(1));
    assert_eq!(value("c2: put 'a' '1'"), Value::text("1"));
}

#[test]
fn the_other_end_of_a_link_may_stand_alone_and_be_a_port() {
    assert_eq!(
        read("s0: cut 1\ns0: cut(0, 1)\ns1: cut 0 1\ns0: cut 1001\ns0: cut 5001 8000\n"),
        "0: cut 1\n0: cut 1\n1: cut 0 1\n0: cut 1\n0: cut 1 0\n"
    );
    let mut parser = LineParser::new(&TABLE);
    for line in ["joinServer 1", "joinServer 9001", "joinServer 2"] {
        parser.parse_line(1, line).unwrap();
    }
    let cut = parser.parse_line(2, "s2: cut 9001").unwrap().unwrap();
    assert_eq!(
        action::<Cut>(&cut).links.single(),
        Some((NodeName::server(2), NodeName::server(9001))),
        "an id that joined is no port"
    );
    assert!(parser.parse_line(2, "cut 2 8001").is_err(), "a script knows no ports");
    for port in ["1023", "9003", "65536", "s9001x"] {
        assert!(parser.parse_line(2, &format!("s2: cut {port}")).is_err(), "{port}");
    }
}
