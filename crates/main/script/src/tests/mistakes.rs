//! Tests the text of every mistake about the words of a line: the command, its arguments, its position.
//!
//! Each test is named after the mistake. A script with several lines also shows how the lines after the mistake are
//! parsed.

use crate::tests::{NODES, reading};

#[test]
fn mistyped_command_gets_a_suggestion() {
    insta::assert_snapshot!(reading("joinSever 0\nkillServer 0\nKILLSERVER 0"), @r#"
    error: unknown command `joinSever`
     --> a.txt:1:1
      |
    1 | joinSever 0
      | ^^^^^^^^^ not a command
      |
      = help: did you mean `joinServer`?
              usage: joinServer ID
              example: joinServer 0

    error: unknown command `KILLSERVER`
     --> a.txt:3:1
      |
    3 | KILLSERVER 0
      | ^^^^^^^^^^ not a command
      |
      = help: did you mean `killServer`?
              usage: killServer ID
              example: killServer 0

    2 errors; nothing was started
    "#);
}

#[test]
fn dissimilar_command_gets_no_suggestion() {
    insta::assert_snapshot!(reading("frobnicate 1 2 # why not"), @r#"
    error: unknown command `frobnicate`
     --> a.txt:1:1
      |
    1 | frobnicate 1 2 # why not
      | ^^^^^^^^^^ not a command
      |
      = help: `master help commands` lists the commands

    1 error; nothing was started
    "#);
}

#[test]
fn missing_arguments_are_reported() {
    insta::assert_snapshot!(reading(format!("{NODES}put 2 a  # no value\nstabilize\nget")), @r#"
    error: `put` is missing a value
     --> a.txt:5:8
      |
    5 | put 2 a  # no value
      |        ^ VALUE expected here
      |
      = help: usage: put CLIENT KEY VALUE
              example: put 2 a 1

    error: `get` is missing a client and a key
     --> a.txt:7:4
      |
    7 | get
      |    ^ `CLIENT KEY` expected here
      |
      = help: usage: get CLIENT KEY
              example: get 2 a

    2 errors; nothing was started
    "#);
}

#[test]
fn extra_arguments_are_rejected() {
    insta::assert_snapshot!(reading(format!("{NODES}killServer 0 1 2 # both\nstabilize now")), @r#"
    error: too many arguments for `killServer`
     --> a.txt:5:14
      |
    5 | killServer 0 1 2 # both
      |              ^^^ 2 extra arguments
      |
      = help: usage: killServer ID
              example: killServer 0

    error: too many arguments for `stabilize`
     --> a.txt:6:11
      |
    6 | stabilize now
      |           ^^^ 1 extra argument
      |
      = help: usage: stabilize
              example: stabilize

    2 errors; nothing was started
    "#);
}

#[test]
fn quoted_value_with_a_space() {
    insta::assert_snapshot!(reading(format!("{NODES}put 2 a \"hello there\" b")), @r#"
    error: too many arguments for `put`
     --> a.txt:5:16
      |
    5 | put 2 a "hello there" b
      |                ^^^^^^^^ 2 extra arguments
      |
      = help: if a key or value has spaces, put all of it in one pair of double quotes
              usage: put CLIENT KEY VALUE
              example: put 2 a 1

    1 error; nothing was started
    "#);
}

#[test]
fn invalid_duration_is_rejected() {
    insta::assert_snapshot!(reading(format!("{NODES}delay 0 1 50\ndelay 0 1 0.5us\ndelay 0 1 1s jitter soon")), @r#"
    error: `50` has no unit; expected a duration such as 50ms
     --> a.txt:5:11
      |
    5 | delay 0 1 50
      |           ^^ a duration must be a number with a unit (us, ms, s, min or h), such as 50ms or 1.5s
      |
      = help: usage: delay A B DELAY [jitter JITTER] [note "TEXT"]
              example: delay 0 1 50ms jitter 10ms

    error: `0.5us` is not a duration
     --> a.txt:6:11
      |
    6 | delay 0 1 0.5us
      |           ^^^^^ a duration cannot be more precise than one microsecond (1us)
      |
      = help: usage: delay A B DELAY [jitter JITTER] [note "TEXT"]
              example: delay 0 1 50ms jitter 10ms

    error: `soon` is not a duration
     --> a.txt:7:21
      |
    7 | delay 0 1 1s jitter soon
      |                     ^^^^ a duration must be a number with a unit (us, ms, s, min or h), such as 50ms or 1.5s
      |
      = help: usage: delay A B DELAY [jitter JITTER] [note "TEXT"]
              example: delay 0 1 50ms jitter 10ms

    3 errors; nothing was started
    "#);
}

#[test]
fn invalid_seed_is_rejected() {
    insta::assert_snapshot!(reading("seed -1"), @r#"
    error: `-1` is not a valid seed
     --> a.txt:1:6
      |
    1 | seed -1
      |      ^^ expected an integer from 0 to 9007199254740991
      |
      = help: usage: seed SEED
              example: seed 7

    1 error; nothing was started
    "#);
}

#[test]
fn seed_out_of_range_is_rejected() {
    insta::assert_snapshot!(reading("seed 9007199254740992"), @r#"
    error: `9007199254740992` is not a valid seed
     --> a.txt:1:6
      |
    1 | seed 9007199254740992
      |      ^^^^^^^^^^^^^^^^ expected an integer from 0 to 9007199254740991
      |
      = help: usage: seed SEED
              example: seed 7

    1 error; nothing was started
    "#);
}

#[test]
fn unknown_choice_is_rejected() {
    insta::assert_snapshot!(reading("protocol rft"), @r#"
    error: invalid argument `rft` for `protocol`; expected `gossip`, `raft` or `multi_paxos`
     --> a.txt:1:10
      |
    1 | protocol rft
      |          ^^^ invalid value
      |
      = help: did you mean `raft`?
              usage: protocol NAME...
              example: protocol raft

    1 error; nothing was started
    "#);
}

#[test]
fn duplicate_list_element_is_rejected() {
    insta::assert_snapshot!(reading("protocol raft gossip raft"), @r#"
    error: `raft` is listed twice
     --> a.txt:1:22
      |
    1 | protocol raft gossip raft
      |                      ^^^^ repeated here
      |
      = help: usage: protocol NAME...
              example: protocol raft

    1 error; nothing was started
    "#);
    insta::assert_snapshot!(reading("cluster servers=3 protocol=raft,gossip,raft"), @r#"
    error: `raft` is listed twice
     --> a.txt:1:40
      |
    1 | cluster servers=3 protocol=raft,gossip,raft
      |                                        ^^^^ repeated here
      |
      = help: usage: cluster servers=N [clients=M] [protocol=NAME,...] [seed=NUMBER]
              example: cluster servers=5 clients=2

    1 error; nothing was started
    "#);
}

#[test]
fn dissimilar_choice_gets_no_suggestion() {
    insta::assert_snapshot!(reading("protocol zab"), @r#"
    error: invalid argument `zab` for `protocol`; expected `gossip`, `raft` or `multi_paxos`
     --> a.txt:1:10
      |
    1 | protocol zab
      |          ^^^ invalid value
      |
      = help: usage: protocol NAME...
              example: protocol raft

    1 error; nothing was started
    "#);
}

#[test]
fn malformed_command_line_is_rejected() {
    insta::assert_snapshot!(reading("run \"sh -c 'exit\"\nrun \"# mine\""), @r##"
    error: `"sh -c 'exit"` contains an unclosed quote or escape
     --> a.txt:1:5
      |
    1 | run "sh -c 'exit"
      |     ^^^^^^^^^^^^^ cannot be split into words
      |
      = help: usage: run "COMMAND"
              example: run "python3 server.py"

    error: the quoted command is empty
     --> a.txt:2:5
      |
    2 | run "# mine"
      |     ^^^^^^^^ expected a program and its arguments
      |
      = help: usage: run "COMMAND"
              example: run "python3 server.py"

    2 errors; nothing was started
    "##);
}

#[test]
fn unquoted_string_is_rejected() {
    insta::assert_snapshot!(reading("run python3 server.py # mine"), @r#"
    error: the COMMAND argument of `run` must be in double quotes
     --> a.txt:1:5
      |
    1 | run python3 server.py # mine
      |     ^^^^^^^^^^^^^^^^^ put this in quotes
      |
      = help: usage: run "COMMAND"
              example: run "python3 server.py"

    1 error; nothing was started
    "#);
}

#[test]
fn unterminated_string_is_rejected() {
    insta::assert_snapshot!(reading("run \"python3 server.py # mine"), @r#"
    error: the closing quote is missing
     --> a.txt:1:5
      |
    1 | run "python3 server.py # mine
      |     ^^^^^^^^^^^^^^^^^^^^^^^^^ the string starts here
      |
      = help: usage: run "COMMAND"
              example: run "python3 server.py"
              to continue on the next line, end this one with a space and `\`, with no comment after it

    1 error; nothing was started
    "#);
}

#[test]
fn invalid_escape_is_rejected() {
    insta::assert_snapshot!(reading("run \"a\\nb\""), @r#"
    error: quotes have no escapes but \" and \\
     --> a.txt:1:7
      |
    1 | run "a\nb"
      |       ^^ write \\ for a backslash
      |
      = help: usage: run "COMMAND"
              example: run "python3 server.py"

    1 error; nothing was started
    "#);
}

#[test]
fn text_after_closing_quote_is_rejected() {
    insta::assert_snapshot!(reading("run \"a\"b"), @r#"
    error: a space must follow the closing quote
     --> a.txt:1:8
      |
    1 | run "a"b
      |        ^ add a space before this
      |
      = help: usage: run "COMMAND"
              example: run "python3 server.py"

    1 error; nothing was started
    "#);
}

#[test]
fn unknown_keyword_is_rejected() {
    insta::assert_snapshot!(reading(format!("{NODES}delay 0 1 50ms jiter 10ms\ndelay 0 1 50ms 10ms")), @r#"
    error: unexpected argument `jiter` for `delay`
     --> a.txt:5:16
      |
    5 | delay 0 1 50ms jiter 10ms
      |                ^^^^^ expected jitter or note
      |
      = help: did you mean `jitter`?
              usage: delay A B DELAY [jitter JITTER] [note "TEXT"]
              example: delay 0 1 50ms jitter 10ms

    error: unexpected argument `10ms` for `delay`
     --> a.txt:6:16
      |
    6 | delay 0 1 50ms 10ms
      |                ^^^^ expected jitter or note
      |
      = help: usage: delay A B DELAY [jitter JITTER] [note "TEXT"]
              example: delay 0 1 50ms jitter 10ms

    2 errors; nothing was started
    "#);
}

#[test]
fn duplicate_keyword_is_rejected() {
    insta::assert_snapshot!(reading(format!("{NODES}delay 0 1 50ms jitter 10ms jitter 20ms")), @r#"
    error: `jitter` is given twice
     --> a.txt:5:28
      |
    5 | delay 0 1 50ms jitter 10ms jitter 20ms
      |                            ^^^^^^ repeated here
      |
      = help: usage: delay A B DELAY [jitter JITTER] [note "TEXT"]
              example: delay 0 1 50ms jitter 10ms
    note: first given here
     --> a.txt:5:16
      |
    5 | delay 0 1 50ms jitter 10ms jitter 20ms
      |                ^^^^^^

    1 error; nothing was started
    "#);
}

#[test]
fn keyword_without_value_is_rejected() {
    insta::assert_snapshot!(reading(format!("{NODES}delay 0 1 50ms jitter\ndelay(0, 1, 50ms, note)")), @r#"
    error: expected a duration after `jitter`
     --> a.txt:5:22
      |
    5 | delay 0 1 50ms jitter
      |                      ^ JITTER expected here
      |
      = help: usage: delay A B DELAY [jitter JITTER] [note "TEXT"]
              example: delay 0 1 50ms jitter 10ms

    error: expected a quoted string after `note`
     --> a.txt:6:23
      |
    6 | delay(0, 1, 50ms, note)
      |                       ^ "TEXT" expected here
      |
      = help: usage: delay A B DELAY [jitter JITTER] [note "TEXT"]
              example: delay 0 1 50ms jitter 10ms

    2 errors; nothing was started
    "#);
}

#[test]
fn setting_after_first_step_is_rejected() {
    insta::assert_snapshot!(reading("seed 1\n\njoinServer 0\nprotocol raft\nseed 1"), @r#"
    error: the setting `protocol` must come before other commands
     --> a.txt:4:1
      |
    4 | protocol raft
      | ^^^^^^^^ move this setting to the top
      |
      = help: put all settings at the start of the script
    note: this is the first command that is not a setting
     --> a.txt:3:1
      |
    3 | joinServer 0
      | ^^^^^^^^^^

    error: the setting `seed` must come before other commands
     --> a.txt:5:1
      |
    5 | seed 1
      | ^^^^ move this setting to the top
      |
      = help: put all settings at the start of the script
    note: this is the first command that is not a setting
     --> a.txt:3:1
      |
    3 | joinServer 0
      | ^^^^^^^^^^

    2 errors; nothing was started
    "#);
}

#[test]
fn unclosed_parenthesis_is_rejected() {
    insta::assert_snapshot!(reading(format!("{NODES}put(2, a, 1 # one")), @r#"
    error: the closing parenthesis is missing
     --> a.txt:5:12
      |
    5 | put(2, a, 1 # one
      |            ^ `)` expected here
      |
      = help: usage: put CLIENT KEY VALUE
              example: put 2 a 1

    1 error; nothing was started
    "#);
}

#[test]
fn space_before_parenthesis_is_rejected() {
    insta::assert_snapshot!(reading(format!("{NODES}breakConnection (0, 1)")), @r#"
    error: the opening parenthesis must directly follow the command name
     --> a.txt:5:17
      |
    5 | breakConnection (0, 1)
      |                 ^ remove the space before this
      |
      = help: usage: breakConnection A B
              example: breakConnection 0 1

    1 error; nothing was started
    "#);
}

#[test]
fn text_after_closing_parenthesis_is_rejected() {
    insta::assert_snapshot!(reading(format!("{NODES}put(2, a, 1); # one\nput(2, a, f(x))")), @r#"
    error: only a space and a comment may follow the closing parenthesis
     --> a.txt:5:13
      |
    5 | put(2, a, 1); # one
      |             ^^^^^^^ not expected here
      |
      = help: if a key or value contains a comma or parenthesis, write the command without parentheses
              usage: put CLIENT KEY VALUE
              example: put 2 a 1

    error: only a space and a comment may follow the closing parenthesis
     --> a.txt:6:15
      |
    6 | put(2, a, f(x))
      |               ^ not expected here
      |
      = help: if a key or value contains a comma or parenthesis, write the command without parentheses
              usage: put CLIENT KEY VALUE
              example: put 2 a 1

    2 errors; nothing was started
    "#);
}

#[test]
fn empty_argument_is_rejected() {
    insta::assert_snapshot!(reading(format!("{NODES}put(2, , 1)\nget(2, a,)\nget(,)")), @r#"
    error: the argument list has an empty entry
     --> a.txt:5:8
      |
    5 | put(2, , 1)
      |        ^ expected an argument before this
      |
      = help: if a key or value contains a comma or parenthesis, write the command without parentheses
              usage: put CLIENT KEY VALUE
              example: put 2 a 1

    error: the argument list has an empty entry
     --> a.txt:6:10
      |
    6 | get(2, a,)
      |          ^ expected an argument before this
      |
      = help: if a key or value contains a comma or parenthesis, write the command without parentheses
              usage: get CLIENT KEY
              example: get 2 a

    error: the argument list has an empty entry
     --> a.txt:7:5
      |
    7 | get(,)
      |     ^ expected an argument before this
      |
      = help: if a key or value contains a comma or parenthesis, write the command without parentheses
              usage: get CLIENT KEY
              example: get 2 a

    3 errors; nothing was started
    "#);
}

#[test]
fn missing_comma_is_reported() {
    insta::assert_snapshot!(reading(format!("{NODES}put(2 a, 1)")), @r#"
    error: missing comma between two arguments
     --> a.txt:5:7
      |
    5 | put(2 a, 1)
      |       ^ expected a comma before this
      |
      = help: usage: put CLIENT KEY VALUE
              example: put 2 a 1

    1 error; nothing was started
    "#);
}

#[test]
fn end_of_script_takes_no_arguments() {
    insta::assert_snapshot!(reading("exit now\nnot read"), @r#"
    error: too many arguments for `exit`
     --> a.txt:1:6
      |
    1 | exit now
      |      ^^^ 1 extra argument
      |
      = help: usage: exit
              example: exit

    1 error; nothing was started
    "#);
}

#[test]
fn a_partition_in_two_words() {
    insta::assert_snapshot!(reading(format!("{NODES}partition majorities ring")), @r"
    error: expected a node such as `s1` or a role such as `leader`, found `majorities`
     --> a.txt:5:11
      |
    5 | partition majorities ring
      |           ^^^^^^^^^^ expected a node such as 1, s1 or c1, or one of all, majority, minority, random, leader, follower, followers
      |
      = help: did you mean `majority`?
              usage: partition NODE... | NODE... or halves or one
              example: partition 0 | 1

    error: invalid argument `ring` for `partition`; expected `halves` or `one`
     --> a.txt:5:22
      |
    5 | partition majorities ring
      |                      ^^^^ invalid value
      |
      = help: usage: partition NODE... | NODE... or halves or one
              example: partition 0 | 1

    2 errors; nothing was started
    ");
}
