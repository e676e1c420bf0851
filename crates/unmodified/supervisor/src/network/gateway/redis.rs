//! redis, and servers that speak its protocol.
//!
//! Source: the specification of RESP, "Redis serialization protocol specification", and for error codes the page
//! "Redis server errors" of its documentation.

use serde_json::{Value as Json, json};
use splitbrain_core::store::Operation;
use splitbrain_core::wire::ErrorCode;
use splitbrain_core::wire::supervisor::StatePart;

use super::{Encoding, Failure, GatewayAnswer, Received, role_name};

/// Reads a key. `persist` counts as a write, so replicas refuse the script: their values may be old. It changes
/// nothing, because these keys never expire.
const READ: &str = "redis.call('persist', KEYS[1]) return redis.call('get', KEYS[1])";
/// Returns 1 if the key had the expected value, 0 if it had another one, and -1 if it had none.
const COMPARE_AND_SET: &str = "local found = redis.call('get', KEYS[1]) \
    if not found then redis.call('persist', KEYS[1]) return -1 end \
    if found ~= ARGV[1] then redis.call('persist', KEYS[1]) return 0 end \
    redis.call('set', KEYS[1], ARGV[2]) return 1";
/// Returns all keys with their values, as JSON. It fails at a value that is no string, which it could not compare.
const DUMP: &str = "local entries = {} \
    for index, key in ipairs(redis.call('keys', '*')) do entries[index] = {key, redis.call('get', key)} end \
    if #entries == 0 then return '[]' end \
    return cjson.encode(entries)";

/// The codes of errors with which a server rejects a command before it runs. The last two are those of RedisRaft.
///
/// They also prove that one of the scripts above had no effect: redis does not roll a failed script back, but the only
/// command of these scripts that changes anything is their last.
const REJECTIONS: [&str; 18] = [
    "ASK",
    "BUSY",
    "CLUSTERDOWN",
    "CROSSSLOT",
    "DENIED",
    "LOADING",
    "MASTERDOWN",
    "MISCONF",
    "MOVED",
    "NOAUTH",
    "NOPERM",
    "NOREPLICAS",
    "OOM",
    "READONLY",
    "TRYAGAIN",
    "WRONGTYPE",
    "NOCLUSTER",
    "NOLEADER",
];

pub(super) fn request(operation: &Operation, encoding: Encoding) -> Vec<u8> {
    let text_of = |value| encoding.text_of(value);
    let key = text_of(operation.key());
    match operation {
        Operation::Get { .. } => command(&["EVAL", READ, "1", &key]),
        Operation::Put { value, .. } => command(&["SET", &key, &text_of(value)]),
        Operation::Cas { from, to, .. } => command(&["EVAL", COMPARE_AND_SET, "1", &key, &text_of(from), &text_of(to)]),
    }
}

pub(super) fn local_read(key: &str) -> Vec<u8> {
    command(&["GET", key])
}

pub(super) fn state_request(part: StatePart) -> Vec<u8> {
    if part == StatePart::Role { command(&["INFO", "replication"]) } else { command(&["EVAL", DUMP, "0"]) }
}

pub(super) fn state_answer(part: StatePart, received: Received<'_>) -> Option<Result<Json, Failure>> {
    // Both commands return one string, as a read does.
    let read = Operation::Get { key: "".into() };
    let text = match answer(&read, Encoding::Text, received)? {
        Ok(text) => text.map(|text| text.to_string()).unwrap_or_default(),
        Err(failure) => return Some(Err(failure)),
    };
    if part == StatePart::Role {
        return Some(Ok(json!({"role": role_name(text.lines().any(|line| line == "role:master"))})));
    }
    Some(match serde_json::from_str::<Json>(&text) {
        Ok(entries) => Ok(json!({"store": entries})),
        Err(_) => Err(Failure::unknown(format!("a response that is no JSON: {text}"))),
    })
}

fn command(words: &[&str]) -> Vec<u8> {
    let text: String = words.iter().map(|word| format!("${}\r\n{word}\r\n", word.len())).collect();
    format!("*{}\r\n{text}", words.len()).into_bytes()
}

pub(super) fn answer(operation: &Operation, encoding: Encoding, received: Received<'_>) -> Option<GatewayAnswer> {
    let end = received.bytes.windows(2).position(|two| two == b"\r\n")?;
    let (line, rest) = (&received.bytes[..end], &received.bytes[end + 2..]);
    let whole = line;
    let (kind, line) = line.split_first()?;
    let line = String::from_utf8_lossy(line);
    Some(match (kind, operation) {
        (b'-', _) => Err(failure(&line)),
        (b'$', Operation::Get { .. }) if line == "-1" => Ok(None),
        (b'$', Operation::Get { .. }) => {
            // The final line break must not be left for the next request on the connection.
            let (value, end) = rest.split_at_checked(line.parse().ok()?)?;
            end.starts_with(b"\r\n").then(|| Ok(Some(encoding.value_of(value))))?
        }
        (b'+', Operation::Put { .. }) if line == "OK" => Ok(None),
        (b':', Operation::Cas { .. }) if line == "1" => Ok(None),
        (b':', Operation::Cas { .. }) if line == "0" => {
            Err(Failure { code: ErrorCode::PRECONDITION_FAILED, text: "the key has another value".to_owned() })
        }
        (b':', Operation::Cas { .. }) if line == "-1" => {
            Err(Failure { code: ErrorCode::KEY_DOES_NOT_EXIST, text: "the key has no value".to_owned() })
        }
        _ => Err(Failure::unknown(format!("an answer that nobody expects: {}", String::from_utf8_lossy(whole)))),
    })
}

/// Returns what an error proves. After any error but a rejection, such as `TIMEOUT` of RedisRaft or the generic `ERR`,
/// the command may have taken effect.
fn failure(error: &str) -> Failure {
    // Before version 7, redis wraps the error of a command in a script: `ERR Error running script (…): … -READONLY …`.
    let wrapped = error.strip_prefix("ERR Error running script").and_then(|rest| rest.split_once(": -"));
    let code = wrapped.map_or(error, |(_, inner)| inner).split(' ').next().unwrap_or_default();
    if REJECTIONS.contains(&code) { Failure::refused(error) } else { Failure::unknown(error) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use splitbrain_core::store::Value;

    fn answer_to(operation: &Operation, bytes: &[u8]) -> Option<GatewayAnswer> {
        answer(operation, Encoding::Json, Received { bytes, is_all: false })
    }

    #[test]
    fn a_command_says_how_many_words_it_has_whatever_is_in_them() {
        let put = Operation::Put { key: Value::text("a"), value: Value::text("\r\n") };
        assert_eq!(
            String::from_utf8(request(&put, Encoding::Json)).unwrap(),
            "*3\r\n$3\r\nSET\r\n$3\r\n\"a\"\r\n$6\r\n\"\\r\\n\"\r\n"
        );
    }

    #[test]
    fn an_answer_counts_when_it_is_whole() {
        let get = Operation::Get { key: Value::Integer(1) };
        for part in ["", "$", "$2\r", "$2\r\n1"] {
            assert_eq!(answer_to(&get, part.as_bytes()), None, "{part:?}");
        }
        assert_eq!(answer_to(&get, b"$2\r\n17\r\n"), Some(Ok(Some(Value::Integer(17)))));
        assert_eq!(answer_to(&get, b"$-1\r\n"), Some(Ok(None)));
    }

    #[test]
    fn only_a_rejection_proves_that_a_write_had_no_effect() {
        let (key, value) = (Value::Integer(1), Value::Integer(2));
        let cas = Operation::Cas { key: key.clone(), from: value.clone(), to: value.clone() };
        for write in [cas, Operation::Put { key, value }] {
            for (reply, is_definite) in [
                ("-READONLY not here", true),
                ("-MOVED 3999 s2:6379", true),
                ("-NOREPLICAS too few", true),
                ("-LOADING", true),
                ("-ERR Error running script (call to f_1): @user_script:1: @user_script: 1: -READONLY not here", true),
                ("-ERR Error running script (call to f_1): @user_script:1: killed", false),
                ("-TIMEOUT not committed yet", false),
                ("-UNBLOCKED the role has changed", false),
                ("-ERR lost the leader, which is READONLY", false),
                ("-BUSYKEY", false),
                ("-NEWCODE", false),
                ("-", false),
                ("+QUEUED", false),
                ("$-1", false),
                (":7", false),
            ] {
                let failure = answer_to(&write, format!("{reply}\r\n").as_bytes()).unwrap().unwrap_err();
                assert_eq!(failure.code.is_definite(), is_definite, "{write}: {reply}");
            }
        }
    }
}
