//! Conversations in each protocol, and random bytes.

use proptest::prelude::*;

use super::*;

mod executed;

const STARTUP: &[u8] = b"\0\0\0\x09\0\x03\0\0\0";

fn ask(conversation: &mut Conversation, data: &[u8]) -> String {
    conversation.request(data, 0, Time(0)).map(|event| event.name.text.to_string()).unwrap_or_default()
}

fn answer(conversation: &mut Conversation, data: &[u8]) -> Vec<CallEvent> {
    conversation.replies(data, 0, Time(0))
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
        assert_eq!(ask(&mut Conversation::new(80), request.as_bytes()), name);
    }
    let statement = b"INSERT /* 7 */ INTO \"t\"\n VALUES (1.5, 'it''s'), (-2, $1);";
    assert_eq!(&*sql::name_of(statement, sql_literals::StringSyntax::Standard).text, "INSERT INTO t VALUES (?)");
}

#[test]
fn a_value_that_is_cut_off_adds_no_commands() {
    let request = redis(&["GET a", &format!("SET b {}", redis(&["DEL c", "DEL d"]))]);
    for length in request.find("\r\nb\r\n").unwrap() + "\r\nb".len()..=request.len() {
        assert_eq!(ask(&mut Conversation::new(80), &request.as_bytes()[..length]), "GET a; SET b", "{length}");
    }
}

#[test]
fn inline_commands_and_arrays_share_a_connection() {
    let conversation = &mut Conversation::new(80);
    for (request, reply, name) in [
        ("PING\r\n", "+PONG\r\n", "PING"),
        (&redis(&["SET a 1"]), "+OK\r\n", "SET a"),
        (&format!("get \"b c\"\n\r\n{}", redis(&["DEL d"])), "$-1\r\n:1\r\n", "GET b c; DEL d"),
    ] {
        assert_eq!(ask(conversation, request.as_bytes()), name);
        assert_eq!(&*answer(conversation, reply.as_bytes())[0].name.text, name);
    }
    assert_eq!(ask(conversation, b"multi\r\nINCR a\r\n"), "MULTI; INCR a");
    assert_eq!(ask(conversation, b"exec\r\n"), "EXEC");
    assert_eq!(answer(conversation, b"+OK\r\n+QUEUED\r\n"), []);
    assert_eq!(answer(conversation, b"*1\r\n:2\r\n").len(), 2);
}

#[test]
fn the_payload_of_a_line_does_not_change_the_protocol() {
    let conversation = &mut Conversation::new(80);
    ask(conversation, b"set a 0 0 12\r\n");
    ask(conversation, redis(&["PING"]).as_bytes());
    answer(conversation, b"STORED\r\n");
    assert_eq!(ask(conversation, b"get a\r\n"), "get");
}

#[test]
fn a_tunnel_has_the_calls_of_its_own_protocol() {
    for (request, reply, name) in [
        ("GET /a HTTP/1.1\r\n\r\n", "HTTP/1.1 204 OK\r\n\r\n", "GET /a"),
        (&redis(&["GET a"]), "$-1\r\n", "GET a"),
        ("\x16\x03", "\x16\x03", "request 1 on port 80"),
    ] {
        let conversation = &mut Conversation::new(80);
        for status in [407, 200] {
            assert_eq!(ask(conversation, b"CONNECT db:443 HTTP/1.1\r\n\r\n"), "CONNECT db:*");
            let response = format!("HTTP/1.1 {status} A\r\nContent-Length: 0\r\n\r\n");
            assert_eq!(answer(conversation, response.as_bytes()).len(), 1);
        }
        assert_eq!(ask(conversation, request.as_bytes()), name);
        let replies = conversation.replies(reply.as_bytes(), 0, Time(20_000));
        assert_eq!(Vec::from_iter(replies.iter().map(|reply| &*reply.name.text)), [name]);
    }
}

#[test]
fn the_server_tells_whether_plain_strings_have_escapes() {
    let conversation = &mut Conversation::new(80);
    ask(conversation, STARTUP);
    for (setting, statement) in [("off", r"CALL f('a\'b')"), ("on", r"CALL f('a\')")] {
        answer(conversation, &postgres(b'S', &format!("standard_conforming_strings\0{setting}\0")));
        assert_eq!(ask(conversation, &postgres(b'Q', statement)), "CALL f(?)");
    }
}

#[test]
fn a_commit_is_named_by_the_first_statement_that_has_changed_rows() {
    let conversation = &mut Conversation::new(80);
    assert_eq!(ask(conversation, STARTUP), "connect");
    assert_eq!(ask(conversation, &postgres(b'P', "s\0DELETE FROM jobs\0")), "prepare");
    for (tag, kind, commit) in
        [("DELETE 1\0", ReplyKind::Data, "COMMIT of DELETE FROM jobs"), ("DELETE 0\0", ReplyKind::Empty, "COMMIT")]
    {
        answer(conversation, &postgres(b'Z', "I"));
        let request = [postgres(b'B', "\0s\0"), postgres(b'S', "")].concat();
        assert_eq!(ask(conversation, &request), "DELETE FROM jobs");
        assert_eq!(answer(conversation, &postgres(b'C', tag)), []);
        assert_eq!(answer(conversation, &postgres(b'Z', "T"))[0].reply, Some(kind));
        assert_eq!(ask(conversation, &postgres(b'Q', "COMMIT\0")), commit);
    }
}

#[test]
fn a_copy_leaves_later_replies_with_their_requests() {
    let messages = |tags: &str| Vec::from_iter(tags.bytes().flat_map(|tag| postgres(tag, "\0\0")));
    // Requests and replies in turn: a simple and an extended `COPY`, and both with an error before their ends.
    for turns in ["Q G dc CZ", "PBES 12G dcS CZ", "Q G d EZ c N", "PBES 12G d E cS Z"] {
        let conversation = &mut Conversation::new(80);
        ask(conversation, STARTUP);
        answer(conversation, &messages("RZ"));
        for pair in Vec::from_iter(turns.split(' ')).chunks(2) {
            ask(conversation, &messages(pair[0]));
            answer(conversation, &messages(pair[1]));
        }
        for statement in ["DROP TABLE a", "DROP TABLE b"] {
            ask(conversation, &postgres(b'Q', statement));
            let replies = answer(conversation, &messages("CZ"));
            assert_eq!(replies.last().map(|reply| &*reply.request), Some(statement), "{turns}");
        }
    }
}

#[test]
fn a_response_before_the_end_of_its_request_is_no_reply() {
    let conversation = &mut Conversation::new(80);
    ask(conversation, b"PUT /a HTTP/1.1\r\nContent-Length: 4\r\n\r\n12");
    assert_eq!(answer(conversation, b"HTTP/1.1 413 No\r\nContent-Length: 0\r\n\r\n"), []);
    ask(conversation, b"34");
    ask(conversation, b"GET /b HTTP/1.1\r\n\r\n");
    let replies = answer(conversation, b"HTTP/1.1 204 OK\r\n\r\n");
    assert_eq!(Vec::from_iter(replies.iter().map(|reply| &*reply.name.text)), ["GET /b"]);
}

#[test]
fn a_shown_request_has_values_but_no_credentials() {
    for (request, shown) in [
        ("POST /a?b=1 HTTP/1.1\r\nAuthorization: secret\r\n\r\n{\"c\":\n2}", "POST /a?b=1 HTTP/1.1 {\"c\": 2}"),
        (&redis(&["AUTH secret", "SET a \x1b"]), "AUTH; SET a \\x1b"),
    ] {
        assert_eq!(&*Conversation::new(80).request(request.as_bytes(), 0, Time(0)).unwrap().request, shown);
    }
}

#[test]
fn encrypted_requests_are_named_by_their_position() {
    let conversation = &mut Conversation::new(80);
    ask(conversation, b"\0\0\0\x08\x04\xd2\x16\x2f");
    answer(conversation, b"S");
    assert_eq!(ask(conversation, b"\x16\x03"), "request 1 on port 80");
    assert_eq!(ask(conversation, b"more"), "");
    answer(conversation, b"\x16\x03");
    assert_eq!(ask(conversation, b"\x17\x03"), "request 2 on port 80");
}

#[test]
fn later_data_without_a_request_is_a_push() {
    let conversation = &mut Conversation::new(80);
    ask(conversation, b"SUB orders 1\r\n");
    let mut names =
        |time| Vec::from_iter(conversation.replies(b"+OK", 0, Time(time)).into_iter().map(|it| it.name.text));
    assert_eq!(names(5_000), ["SUB".into()]);
    assert_eq!(names(7_000), []);
    assert_eq!(names(20_000), ["push on port 80".into()]);
}

proptest! {
    #[test]
    fn any_data_gets_a_name_that_a_script_can_have(
        first in prop::sample::select(vec![STARTUP, b"GET / HTTP/1.1\r\n", b"*1\r\n$1\r\na\r\n", b"a\n"]),
        texts in prop::collection::vec("([-*$'/\"E1 \r\n\0é{]|.){0,80}", 1..5),
    ) {
        let conversation = &mut Conversation::new(80);
        ask(conversation, first);
        for text in texts {
            for data in [postgres(b'Q', &text), redis(&[&text]).into(), format!("GET {text} HTTP/1.1").into(), text.into()] {
                let name = ask(conversation, &data);
                prop_assert!(name.len() <= 64 && name.is_ascii() && !name.contains(['"', '$', '\n']));
                answer(conversation, &data);
            }
        }
    }
}
