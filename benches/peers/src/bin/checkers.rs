//! Compares the checker of splitbrain with another crate that judges histories: `cargo run --release --example checkers`.
//!
//! The histories are those of `benches/linearizability`, with fewer operations. stateright tries all orders of
//! overlapping operations and remembers none of them. So each history is judged in a process of its own, which is ended
//! after some seconds.

#[path = "../../../linearizability/histories.rs"]
mod histories;

use std::process::{Command, ExitCode};
use std::time::{Duration, Instant};

use histories::Timed;
use splitbrain_checker::consistency::{Budget, Question, judge};
use splitbrain_core::base::Verdict;
use stateright::semantics::register::{Register, RegisterOp, RegisterRet};
use stateright::semantics::{ConsistencyTester as _, LinearizabilityTester};

/// How long a checker may take for a history.
const LIMIT: Duration = Duration::from_secs(10);
const CHECKERS: [(&str, fn(&[Timed]) -> bool); 2] = [("ours", ours), ("stateright", stateright)];

fn main() -> ExitCode {
    let arguments: Vec<_> = std::env::args().skip(1).collect();
    if let [checker, operations, clients, is_good] = arguments.as_slice() {
        let is_good = is_good == "true";
        let history = histories::history(number(operations), number(clients), is_good);
        let (_, holds) = CHECKERS.iter().find(|(name, _)| name == checker).expect("one of these");
        let begin = Instant::now();
        assert_eq!(holds(&history), is_good, "a wrong verdict");
        println!("{:.2?}", begin.elapsed());
        return ExitCode::SUCCESS;
    }
    for (operations, clients) in [(20, 3), (50, 5), (100, 5), (100, 20), (200, 50)] {
        for is_good in [true, false] {
            let what = if is_good { "good" } else { "bad" };
            print!("{operations} operations of {clients} clients, {what}:");
            for (name, _) in CHECKERS {
                print!(
                    "  {name} {}",
                    time(&[name, &operations.to_string(), &clients.to_string(), &is_good.to_string()])
                );
            }
            println!();
        }
    }
    ExitCode::SUCCESS
}

fn number(text: &str) -> usize {
    text.parse().expect("a number")
}

/// Judges one history in a process of its own, and returns what that prints.
fn time(arguments: &[&str]) -> String {
    let program = std::env::current_exe().expect("this program");
    let limit = LIMIT.as_secs().to_string();
    let output = Command::new("timeout").arg(&limit).arg(program).args(arguments).output().expect("it starts");
    match output.status.code() {
        Some(0) => String::from_utf8_lossy(&output.stdout).trim().to_owned(),
        Some(124) => format!("more than {limit} s"),
        _ => panic!("{}", String::from_utf8_lossy(&output.stderr)),
    }
}

fn ours(history: &[Timed]) -> bool {
    let judged = judge(&histories::calls(history), &Question::default(), &Budget::until(&|| false));
    judged.expect("a history of registers").verdict == Verdict::Passed
}

fn stateright(history: &[Timed]) -> bool {
    let mut tester = LinearizabilityTester::new(Register(0));
    let begins = history.iter().map(|operation| (operation.begun, true, operation));
    let mut events: Vec<_> =
        begins.chain(history.iter().map(|operation| (operation.ended, false, operation))).collect();
    events.sort_unstable_by_key(|(event, ..)| *event);
    for (_, is_begin, operation) in events {
        let (asked, answer) = match operation.written {
            Some(value) => (RegisterOp::Write(value), RegisterRet::WriteOk),
            None => (RegisterOp::Read, RegisterRet::ReadOk(operation.read.expect("it was answered"))),
        };
        let noted = if is_begin {
            tester.on_invoke(operation.client, asked).map(drop)
        } else {
            tester.on_return(operation.client, answer).map(drop)
        };
        noted.expect("each client does one thing at a time");
    }
    tester.is_consistent()
}
