//! Operations and the role of redis, and of servers that speak its protocol.
//!
//! A read is a plain `GET`, and changes nothing. A replica would serve it from old data, so the gateway first asks for
//! the server's role. A server that responds to that with an error, or by closing the connection, counts as a primary. One command is sent at a time,
//! because a small server may not support pipelining.
//!
//! Source for error codes: the page "Redis server errors" of its documentation.

use serde_json::json;
use splitbrain_core::store::Operation;
use splitbrain_core::wire::ErrorCode;

use super::conversation::{Conversation, Encoding, Failure, GatewayAnswer, Turn, role_name};
use super::resp::{Reply, command, take_reply};

/// Returns 1 if the key had the expected value, 0 if it had another one, and -1 if it had none.
const COMPARE_AND_SET: &str = "local found = redis.call('get', KEYS[1]) \
    if not found then return -1 end \
    if found ~= ARGV[1] then return 0 end \
    redis.call('set', KEYS[1], ARGV[2]) return 1";

/// The codes of errors with which a server rejects a command before it runs. The last two are those of RedisRaft.
///
/// They also prove that the script above had no effect: redis does not roll a failed script back, but its only command
/// that changes anything is the last.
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

/// An operation, with the question for the role before it.
pub(super) struct RedisOperation {
    operation: Operation,
    encoding: Encoding,
    awaits_role: bool,
    has_reconnected: bool,
}

impl RedisOperation {
    /// With `is_local`, a replica may serve a read.
    pub fn new(operation: Operation, encoding: Encoding, is_local: bool) -> Self {
        let awaits_role = match operation {
            Operation::Get { .. } => !is_local,
            // A mismatch is a read.
            Operation::Cas { .. } => true,
            Operation::Put { .. } => false,
        };
        Self { operation, encoding, awaits_role, has_reconnected: false }
    }

    fn answer(&self, reply: Reply) -> Result<GatewayAnswer, Failure> {
        let failed = |code, text: &str| Err(Failure { code, text: text.to_owned() });
        match (&self.operation, reply) {
            (Operation::Cas { .. }, Reply::Error(error)) if is_unknown_command(&error) => failed(
                ErrorCode::NOT_SUPPORTED,
                "compare-and-set needs the command `EVAL`; give `run` the option `cas=no`",
            ),
            (_, Reply::Error(error)) => Err(failure(&error)),
            (Operation::Get { .. }, Reply::Null) => Ok(GatewayAnswer::Value(None)),
            (Operation::Get { .. }, Reply::Bytes(bytes)) => {
                Ok(GatewayAnswer::Value(Some(self.encoding.value_of(&bytes))))
            }
            (Operation::Put { .. }, Reply::Bytes(bytes)) if bytes == b"OK" => Ok(GatewayAnswer::Value(None)),
            (Operation::Cas { .. }, Reply::Integer(1)) => Ok(GatewayAnswer::Value(None)),
            (Operation::Cas { .. }, Reply::Integer(0)) => {
                failed(ErrorCode::PRECONDITION_FAILED, "the key has another value")
            }
            (Operation::Cas { .. }, Reply::Integer(-1)) => {
                failed(ErrorCode::KEY_DOES_NOT_EXIST, "the key has no value")
            }
            (_, other) => Err(unexpected(&other)),
        }
    }
}

impl Conversation for RedisOperation {
    fn request(&self) -> Vec<u8> {
        if self.awaits_role {
            return RedisRole.request();
        }
        let text_of = |value| self.encoding.text_of(value).into_bytes();
        let key = &text_of(self.operation.key());
        match &self.operation {
            Operation::Get { .. } => command(&[b"GET", key]),
            Operation::Put { value, .. } => command(&[b"SET", key, &text_of(value)]),
            Operation::Cas { from, to, .. } => {
                command(&[b"EVAL", COMPARE_AND_SET.as_bytes(), b"1", key, &text_of(from), &text_of(to)])
            }
        }
    }

    fn read(&mut self, received: &mut Vec<u8>, is_all: bool) -> Result<Turn, Failure> {
        let Some(reply) = take_reply(received).transpose()? else {
            if !(is_all && self.awaits_role) {
                return Ok(Turn::Wait);
            }
            // A server also closes its connections when its role changes, so it is asked once more.
            self.awaits_role = !std::mem::replace(&mut self.has_reconnected, true);
            return Ok(Turn::Reconnect);
        };
        if !std::mem::take(&mut self.awaits_role) {
            return self.answer(reply).map(Turn::Done);
        }
        if matches!(role_in(&reply), Some(b"slave" | b"replica")) {
            return Err(Failure::refused("it is a replica"));
        }
        Ok(Turn::Continue)
    }
}

/// The question whether a server is a primary.
pub(super) struct RedisRole;

impl Conversation for RedisRole {
    fn request(&self) -> Vec<u8> {
        command(&[b"INFO", b"replication"])
    }

    fn read(&mut self, received: &mut Vec<u8>, _is_all: bool) -> Result<Turn, Failure> {
        let Some(reply) = take_reply(received).transpose()? else { return Ok(Turn::Wait) };
        let role = role_in(&reply).ok_or_else(|| unexpected(&reply))?;
        Ok(Turn::Done(GatewayAnswer::State(json!({"role": role_name(role == b"master")}))))
    }
}

fn role_in(info: &Reply) -> Option<&[u8]> {
    let Reply::Bytes(text) = info else { return None };
    text.split(|byte| *byte == b'\n').find_map(|line| line.trim_ascii().strip_prefix(b"role:"))
}

fn is_unknown_command(error: &str) -> bool {
    error.to_lowercase().starts_with("err unknown command")
}

/// Returns the failure for a reply that is not the one for its command.
pub(super) fn unexpected(reply: &Reply) -> Failure {
    match reply {
        Reply::Error(error) => failure(error),
        other => Failure::not_understood("does not fit the command", other.to_json().to_string().as_bytes()),
    }
}

/// Returns what an error proves. After any error but a rejection, such as `TIMEOUT` of RedisRaft or the generic `ERR`,
/// the command may have taken effect.
fn failure(error: &str) -> Failure {
    if is_unknown_command(error) {
        return Failure { code: ErrorCode::NOT_SUPPORTED, text: error.to_owned() };
    }
    // Before version 7, redis wraps the error of a command in a script: `ERR Error running script (…): … -READONLY …`.
    let wrapped = error.strip_prefix("ERR Error running script").and_then(|rest| rest.split_once(": -"));
    let code = wrapped.map_or(error, |(_, inner)| inner).split(' ').next().unwrap_or_default();
    if REJECTIONS.contains(&code) { Failure::refused(error) } else { Failure::unknown(error) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use splitbrain_core::store::Value;

    #[test]
    fn only_a_replica_is_not_asked_for_a_value() {
        let after = |info: &str| {
            let mut read = RedisOperation::new(Operation::Get { key: "a".into() }, Encoding::Text, false);
            read.read(&mut format!("{info}\r\n").into(), false).map(|_| read.request())
        };
        let get = Ok(command(&[b"GET", b"a"]));
        assert_eq!(after("$16\r\n#\r\nrole:master\r\n"), get);
        assert_eq!(after("-ERR what is INFO?"), get);
        assert_eq!(after("$15\r\n#\r\nrole:slave\r\n"), Err(Failure::refused("it is a replica")));
    }

    #[test]
    fn a_server_that_hangs_up_twice_is_not_asked_for_its_role_again() {
        let mut read = RedisOperation::new(Operation::Get { key: "a".into() }, Encoding::Text, false);
        for (turn, request) in [(Turn::Reconnect, "INFO"), (Turn::Reconnect, "GET"), (Turn::Wait, "GET")] {
            assert_eq!(read.read(&mut Vec::new(), true), Ok(turn));
            assert!(String::from_utf8(read.request()).unwrap().contains(request));
        }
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
                ("-ERR unknown command 'EVAL'", true),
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
                let mut sent =
                    RedisOperation { awaits_role: false, ..RedisOperation::new(write.clone(), Encoding::Json, false) };
                let failure = sent.read(&mut format!("{reply}\r\n").into(), false).unwrap_err();
                assert_eq!(failure.code.is_definite(), is_definite, "{write}: {reply}");
            }
        }
    }
}
