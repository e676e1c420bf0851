//! Names a command of redis by its first key.
//!
//! The positions are those of the key specifications that `COMMAND INFO` reports. Any other command is named by its
//! first argument. That is a key, or else a channel, a pattern or a subcommand.

use super::name::{CallName, CallPurpose, key_template, short_hash};

/// Their arguments are no keys, and may be passwords.
const SESSION_COMMANDS: [&str; 10] =
    ["AUTH", "HELLO", "PING", "ECHO", "SELECT", "CLIENT", "INFO", "COMMAND", "QUIT", "MULTI"];
const READ_COMMANDS: [&str; 14] = [
    "GET", "MGET", "EXISTS", "TTL", "PTTL", "HGET", "HMGET", "HGETALL", "LLEN", "LRANGE", "SMEMBERS", "ZRANGE", "SCAN",
    "TIME",
];

pub(super) fn name_of(words: &[&[u8]]) -> Option<CallName> {
    let (command, arguments) = words.split_first()?;
    let command = String::from_utf8_lossy(command).to_uppercase();
    if SESSION_COMMANDS.contains(&&*command) {
        return Some(CallName::new(&command, CallPurpose::Session));
    }
    let purpose = if READ_COMMANDS.contains(&&*command) { CallPurpose::Read } else { CallPurpose::Write };
    let operation = operation(&command, arguments);
    let key = first_key(&command, arguments).map(key_template);
    let parts = Vec::from_iter([Some(command), operation, key].into_iter().flatten());
    Some(CallName::new(&parts.join(" "), purpose))
}

/// Names the script, the function or the subcommand that precedes the keys.
fn operation(command: &str, arguments: &[&[u8]]) -> Option<String> {
    let first = arguments.first()?;
    match command {
        "EVAL" | "EVAL_RO" | "EVALSHA" | "EVALSHA_RO" => Some(short_hash(first)),
        "FCALL" | "FCALL_RO" => Some(key_template(first)),
        "BITOP" | "MEMORY" | "OBJECT" | "PFDEBUG" | "XGROUP" | "XINFO" => Some(key_template(first).to_uppercase()),
        _ => None,
    }
}

fn first_key<'w>(command: &str, arguments: &[&'w [u8]]) -> Option<&'w [u8]> {
    match command {
        "BITOP" | "MEMORY" | "OBJECT" | "PFDEBUG" | "XGROUP" | "XINFO" => arguments.get(1).copied(),
        "LMPOP" | "MSETEX" | "SINTERCARD" | "ZDIFF" | "ZINTER" | "ZINTERCARD" | "ZMPOP" | "ZUNION" => {
            after_count(arguments)
        }
        "BLMPOP" | "BZMPOP" | "EVAL" | "EVAL_RO" | "EVALSHA" | "EVALSHA_RO" | "FCALL" | "FCALL_RO" => {
            after_count(arguments.get(1..)?)
        }
        "XREAD" | "XREADGROUP" => after_option(arguments, b"STREAMS"),
        "MIGRATE" => match arguments {
            [_host, _port, b"", _database, _timeout, options @ ..] => after_option(options, b"KEYS"),
            _ => arguments.get(2).copied(),
        },
        _ => arguments.first().copied(),
    }
}

/// Returns the first key of a list that begins with its length.
fn after_count<'w>(list: &[&'w [u8]]) -> Option<&'w [u8]> {
    let [count, key, ..] = list else { return None };
    (*count != b"0").then_some(*key)
}

/// Returns the first value of an option.
fn after_option<'w>(mut options: &[&'w [u8]], wanted: &[u8]) -> Option<&'w [u8]> {
    loop {
        let option = options.split_off_first()?.to_ascii_uppercase();
        if option == wanted {
            return options.first().copied();
        }
        // A name or a password may be spelled like an option. The values of the other options are numbers.
        let skipped = match &option[..] {
            b"GROUP" | b"AUTH2" => 2,
            b"AUTH" => 1,
            _ => 0,
        };
        options = options.get(skipped..)?;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_is_named_by_its_first_key() {
        let script = short_hash(b"code");
        for (command, name) in [
            ("blpop a b 5", "BLPOP a"),
            ("ZUNIONSTORE a 2 b c", "ZUNIONSTORE a"),
            ("PUBLISH news a", "PUBLISH news"),
            ("CONFIG GET dir", "CONFIG GET"),
            ("BLMPOP 0.5 2 a b LEFT", "BLMPOP a"),
            ("BZMPOP 0 1 a MIN", "BZMPOP a"),
            ("LMPOP 1 a LEFT", "LMPOP a"),
            ("ZMPOP 1 a MIN", "ZMPOP a"),
            ("SINTERCARD 2 a b", "SINTERCARD a"),
            ("ZUNION 2 a b", "ZUNION a"),
            ("MSETEX 1 a b EX 5", "MSETEX a"),
            ("FCALL take 1 stock:7 b", "FCALL take stock:*"),
            ("FCALL_RO take 0 b", "FCALL_RO take"),
            ("EVAL code 1 a b", &format!("EVAL {script} a")),
            ("EVAL code 0 b", &format!("EVAL {script}")),
            ("BITOP and a b c", "BITOP AND a"),
            ("XGROUP create a g $", "XGROUP CREATE a"),
            ("MEMORY STATS", "MEMORY STATS"),
            ("XREAD COUNT 1 streams a b 0 0", "XREAD a"),
            ("XREADGROUP GROUP streams streams NOACK STREAMS a >", "XREADGROUP a"),
            ("MIGRATE host 6379 a 0 5", "MIGRATE a"),
            ("MIGRATE host 6379  0 5 COPY AUTH keys KEYS a keys b", "MIGRATE a"),
            ("BLMPOP 0", "BLMPOP"),
        ] {
            let words = Vec::from_iter(command.split(' ').map(str::as_bytes));
            assert_eq!(&*name_of(&words).unwrap().text, name);
        }
    }
}
