//! A run in real time does not pass by ending before its programs have started.

use test_needs::needs;
use test_series::one_of;

use super::{Outcome, master, open_project};

const CORRECT: &str = "import json, sys
for m in map(json.loads, sys.stdin):
    body = {'type': 'init_ok', 'in_reply_to': m['body']['msg_id']}
    print(json.dumps({'src': m['dest'], 'dest': m['src'], 'body': body}), flush=True)
";

fn run(command: &str, rest: &str) -> Outcome {
    let script = format!("run \"{command}\" share=marks\njoinServer 1\n{rest}\n");
    master(&open_project(&[("correct.py", CORRECT), ("script.txt", &script)]), &["--time", "wall", "script.txt"])
}

#[test]
fn a_program_that_cannot_start_fails_the_run() {
    for command in ["sh missing.sh", "sh -c 'exit 7'", "true"].into_iter().step_by(one_of(3)) {
        let outcome = run(command, "");
        assert!(outcome.code == Some(3) && outcome.text.contains("s1 died"), "{command}: {outcome:?}");
    }
}

#[needs(python3)]
#[test]
fn a_program_that_starts_passes() {
    assert_eq!(run("python3 correct.py", "").code, Some(0));
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn a_program_that_stays_silent_is_named() {
    // Only the first start, which finds out that the program does not know lockstep, answers.
    let outcome = run("sh -c 'mkdir marks/started && exec python3 correct.py; sleep 60'", "");
    assert!(outcome.code == Some(0) && outcome.text.contains("without a response to `init` from s1"), "{outcome:?}");
}
