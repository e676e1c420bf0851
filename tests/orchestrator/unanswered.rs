//! Tests operations that nobody answers: the run reports them, and does not pass with `--strict`.

use test_series::one_of;

use crate::support::binary::{Run, golden};
use crate::support::messages::message;
use crate::support::project::Project;

/// Three servers with consensus, of which two have crashed.
const NO_MAJORITY: &str = "cluster servers=3 clients=2 protocol=raft\nput c1 x 1\ncrash s2,s3\n";

/// Returns the last line that `master` prints, and its exit codes without and with `--strict`.
fn last_line(rest: &str) -> (String, [i32; 2]) {
    let script = format!("{NO_MAJORITY}{rest}");
    let [output, strict] = [&["--in-process"][..], &["--in-process", "--strict"]]
        .map(|options| Run::start(options, script.as_str()).end());
    assert_eq!(output.stdout, strict.stdout);
    let err = String::from_utf8(output.stderr).expect("text");
    let codes = [output.status, strict.status].map(|status| status.code().expect("it is not killed"));
    (err.lines().last().unwrap_or_default().to_owned(), codes)
}

#[test]
fn run_without_any_response_ends_with_a_warning() {
    let cases = [
        "put c1 x 2\nget c2 x\n",
        "par\nput c1 x 2\nget c2 x\nend\n",
        "async a = put c1 x 2\nasync b = get c2 x\n",
        "async a = put c1 x 2\nasync b = get c2 x\nawait b\nawait a\n",
        // `expect not answered` excuses an operation, but a later `await` expects an answer again.
        "async a = put c1 x 2\nexpect not answered a for 1s\nget c2 x\nawait a\n",
    ];
    for rest in cases.into_iter().step_by(one_of(5)) {
        let (last, codes) = last_line(rest);
        let line = &format!("unanswered: {}", message("unanswered", &["2", "standard input:"]));
        assert!(last.starts_with(line), "{rest}{last}");
        assert_eq!(codes, [0, 5], "{rest}");
    }
    // An answer that arrives after the client has given up does not count.
    let (last, codes) = last_line("put c1 x 2\nrestart all\nwait 5s\n");
    assert_eq!((last, codes), (format!("unanswered: {}", message("one-unanswered", &["standard input:4"])), [0, 5]));
    let (last, codes) = last_line("expect alive s2\nput c1 x 2\n");
    assert_eq!((last.starts_with("show: "), codes), (true, [1, 1]), "a finding is worse");
}

/// An error is an answer, and so is the statement that a key is missing.
#[test]
fn expected_failures_and_answered_requests_are_not_counted() {
    let cases = [
        "! put c1 x 2\n! get c1 x\n",
        "expect get c1 x == ERR_TIMEOUT\n",
        "async a = put c1 x 2\nwait 1s\nexpect not answered a\n",
        "restart all\nget c1 nothing\n",
        "async a = put c1 x 2\nrestart all\nawait a\n",
    ];
    for rest in cases.into_iter().step_by(one_of(3)) {
        let (last, codes) = last_line(rest);
        assert!(!last.contains("unanswered"), "{rest}{last}");
        assert_eq!(codes, [0, 0], "{rest}");
    }
}

#[test]
fn a_client_without_a_server_is_not_answered() {
    let script = "cluster servers=1 clients=1\nkill s1\nput c1 x 1\nget c1 x\n";
    let output = Run::start(&["--strict"], script).end();
    assert_eq!(output.status.code(), Some(5), "{}", golden(&output));
    assert!(
        golden(&output).contains(&format!("\nunanswered: {}\n", message("unanswered", &["2", "standard input:3"]))),
        "{}",
        golden(&output)
    );
}

/// The warning comes before the message about accepted snapshots, so that the user reads it first.
#[test]
fn unanswered_requests_are_reported_before_accept() {
    let folder = Project::new();
    let script = format!("{NO_MAJORITY}put c1 x 2\nsnapshot end of=s1\n");
    let accept = |options: &[&str]| {
        let output = Run::start_in(
            folder.path(),
            &[&["--in-process", "--snapshots", "golden", "--accept"], options].concat(),
            script.as_str(),
        );
        golden(&output.end())
    };
    let printed = accept(&["--strict"]);
    assert!(printed.contains("\naccepted: no golden files were written, because the run did not pass\n"), "{printed}");
    let printed = accept(&[]);
    let place = |text: &str| printed.find(text).unwrap_or_else(|| panic!("no `{text}` in {printed}"));
    assert!(place("\nunanswered: 1 operation ") < place("\naccepted: golden/end.txt"), "{printed}");
}
