//! Conversations in each protocol, and random bytes.

use proptest::prelude::*;

use super::*;

const STARTUP: &[u8] = b"\0\0\0\x09\0\x03\0\0\0";

fn ask(conversation: &mut Conversation, data: &[u8]) -> String {
    conversation.request(data, 80, Time(0)).map(|event| event.name.text.to_string()).unwrap_or_default()
}

fn postgres(tag: u8, body: &str) -> Vec<u8> {
    [&[tag][..], &(body.len() as u32 + 4).to_be_bytes(), body.as_bytes()].concat()
}

fn redis(commands: &[&str]) -> String {
    let mut text = String::new();
    for command in commands {
        text += &format!("*{}\r\n", command.split(' ').count());
        text.extend(command.split(' ').map(|word| format!("${}\r\n{word}\r\n", word.len())));
    }
    text
}

#[test]
fn names_have_no_values() {
    for (request, name) in [
        ("POST /v1/orders/17/pay?key=a HTTP/1.1\r\n", "POST /v1/orders/*/pay"),
        ("GET /a/0b8f1c2e-abcd-4e1f-beef-0123456789ab HTTP/1.0\r\n", "GET /a/*"),
        (&redis(&["set lock:order-7 x"]), "SET lock:order-*"),
        (&redis(&["AUTH secret"]), "AUTH"),
        (&redis(&["MULTI", "LPUSH jobs 1", "LPUSH jobs 2", "EXEC"]), "MULTI; LPUSH jobs; EXEC"),
        (&redis(&["XREADGROUP GROUP g w1 STREAMS events >"]), "XREADGROUP events"),
        ("incr a 1\r\n", "incr"),
        ("PRI * HTTP/2.0\r\n", "request 1 on port 80"),
    ] {
        assert_eq!(ask(&mut Conversation::default(), request.as_bytes()), name);
    }
    let statement = b"INSERT /* 7 */ INTO \"t\"\n VALUES (1.5, 'it''s'), (-2, $1);";
    assert_eq!(&*sql::name_of(statement).text, "INSERT INTO t VALUES (?)");
}

#[test]
fn a_commit_is_named_by_the_first_statement_that_has_changed_rows() {
    let conversation = &mut Conversation::default();
    assert_eq!(ask(conversation, STARTUP), "connect");
    assert_eq!(ask(conversation, &postgres(b'P', "s\0DELETE FROM jobs\0")), "prepare");
    for (tag, kind, commit) in
        [("DELETE 1\0", ReplyKind::Data, "COMMIT of DELETE FROM jobs"), ("DELETE 0\0", ReplyKind::Empty, "COMMIT")]
    {
        conversation.replies(&postgres(b'Z', "I"));
        assert_eq!(ask(conversation, &postgres(b'B', "\0s\0")), "DELETE FROM jobs");
        assert_eq!(conversation.replies(&postgres(b'C', tag))[0].reply, Some(kind));
        assert_eq!(ask(conversation, &postgres(b'Q', "COMMIT\0")), commit);
    }
}

#[test]
fn encrypted_requests_are_named_by_their_position() {
    let conversation = &mut Conversation::default();
    ask(conversation, b"\0\0\0\x08\x04\xd2\x16\x2f");
    conversation.replies(b"S");
    assert_eq!(ask(conversation, b"\x16\x03"), "request 1 on port 80");
    assert_eq!(ask(conversation, b"more"), "");
    conversation.replies(b"\x16\x03");
    assert_eq!(ask(conversation, b"\x17\x03"), "request 2 on port 80");
}

#[test]
fn later_data_without_a_request_is_a_push() {
    let conversation = &mut Conversation::default();
    ask(conversation, b"SUB orders 1\r\n");
    assert_eq!(conversation.push(80, Time(5_000)), None);
    conversation.replies(b"+OK");
    assert_eq!(conversation.push(80, Time(7_000)), None);
    assert_eq!(&*conversation.push(80, Time(20_000)).unwrap().name.text, "push on port 80");
}

proptest! {
    #[test]
    fn any_data_gets_a_name_that_a_script_can_have(
        first in prop::sample::select(vec![STARTUP, b"GET / HTTP/1.1\r\n", b"*1\r\n$1\r\na\r\n", b"a\n"]),
        texts in prop::collection::vec("([-*$'/\"E1 \r\n\0é{]|.){0,80}", 1..5),
    ) {
        let conversation = &mut Conversation::default();
        ask(conversation, first);
        for text in texts {
            for data in [postgres(b'Q', &text), redis(&[&text]).into(), format!("GET {text} HTTP/1.1").into(), text.into()] {
                let name = ask(conversation, &data);
                prop_assert!(name.len() <= 64 && name.is_ascii() && !name.contains(['"', '$', '\n']));
                conversation.replies(&data);
            }
        }
    }
}
