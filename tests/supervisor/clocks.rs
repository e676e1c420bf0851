//! Tests the date of programs under the supervisor: the commands `date` and `clock`.

use std::path::Path;

use test_needs::needs;

use super::setup::{IDLE_SERVER, sample};
use crate::support::binary::{Run, golden};
use crate::support::files::repository_view;
use crate::support::messages::{assert_output, message};
use crate::support::project::Project;

const ASK: &str = r#"call n0 {"type":"clocks"}"#;

fn with_clocks_program() -> Project {
    Project::with_program("clocks", "cc -pthread tests/supervisor/clocks.c")
}

fn master(directory: &Path, arguments: &[&str], script: &str) -> String {
    golden(&Run::start_in(directory, arguments, script).end())
}

/// Returns the transcript of a script for `clocks.c` as a Maelstrom program, after checking that it can be replayed.
fn replayed_transcript(settings: &str, commands: &str) -> String {
    let directory = with_clocks_program();
    let script = format!("{settings}run \"./clocks\"\nnodes 1\n{}", commands.replace("ASK", ASK));
    let transcript = master(directory.path(), &["--time", "virtual", "-v", "--out", "record"], &script);
    let replay = master(directory.path(), &["replay", "record"], "");
    assert!(replay.contains(&message("replay-matches", &[])), "{replay}{transcript}");
    transcript.lines().take_while(|line| !line.starts_with("repeat: ")).collect::<Vec<_>>().join("\n")
}

#[needs(cc, ptrace)]
#[test]
fn a_jump_ahead_ends_only_the_waits_for_a_date() {
    let commands = "wait 10s\nclock n0 jump +30.5s\nASK\nwait 10s\nclock n0 jump +1000s\nASK\nwait 100s\nASK\n";
    assert_output!(replayed_transcript("", commands));
}

#[needs(cc, ptrace)]
#[test]
fn a_jump_back_delays_only_the_waits_for_a_date() {
    let commands = "wait 10s\nclock n0 jump -50.3s\nASK\nwait 200s\nASK\n";
    assert_output!(replayed_transcript("", commands));
}

#[needs(cc, ptrace)]
#[test]
fn a_jump_reaches_a_paused_node_and_survives_a_restart() {
    let commands = "pause n0\nclock n0 jump +60s\nwait 5s\nclock n0 jump +60s\nresume n0\nwait 5s\nASK\nkill n0\n\
                    clock n0 jump -20s\nclock n0 rate 0.5\nwait 20s\nrestart n0\nASK\nwait 10s\nASK\nkill n0\n\
                    clock n0 jump +1s\nclock n0 jump +0s\n";
    assert_output!(replayed_transcript("date 2033-05-18T03:33:20Z\n", commands));
}

#[needs(cc, ptrace)]
#[test]
fn the_date_does_not_go_back_before_the_boot_in_1970() {
    let commands = format!("{}ASK\nclock n0 jump +5s\nASK\n", "clock n0 jump -1000000s\n".repeat(33));
    let transcript = replayed_transcript("date 1971-01-01\n", &commands);
    assert!(transcript.contains("date 1000.0, uptime 0.0") && transcript.contains("date 1005.0, "), "{transcript}");
    assert_eq!(transcript.matches("! clock-").count(), 1, "{transcript}");
}

#[needs(cc, ptrace)]
#[test]
fn servers_and_clients_with_a_network_each_have_a_date() {
    let script = r#"
steps:
  - date: 2033-05-18T03:33:20Z
  - run: {command: sleep 1000, network: ip}
  - cluster: servers=1 clients=1
  - clock: c1 jump -100s
  - clock: s1 jump +7s
  - clock: s1 rate 2
  - wait: 10s
  - exec: c1 "./clocks c1"
  - exec: s1 "./clocks s1"
  - kill: s1
  - restart: s1
  - exec: s1 "./clocks s1"
"#;
    let directory = with_clocks_program();
    directory.write("script.yaml", script);
    assert_output!(master(directory.path(), &["--time", "virtual", "script.yaml"], ""));
}

/// The certificate is valid for 100 years from the day of the test.
#[needs(openssl, "/usr/bin/python3", ptrace)]
#[test]
fn a_new_certificate_is_valid_with_a_date_and_gets_a_hint_without() {
    let request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem -out cert.pem \
                   -days 36500 -subj /CN=s1 -addext subjectAltName=DNS:s1";
    let directory = Project::new();
    directory.shell(request);
    let server = "run \"openssl s_server -accept 443 -www -cert cert.pem -key key.pem\" port=443\n\
                  cluster servers=1 clients=1\n";
    let client = "exec c1 \"/usr/bin/python3 -Sc 'import ssl; print(len(ssl.get_server_certificate((\\\"s1\\\", 443), \
                  ca_certs=\\\"cert.pem\\\")) > 0)'\"\n";
    let run = |script: String| master(directory.path(), &["--time", "virtual"], &script);
    let verify = "exec s1 \"openssl verify -CAfile cert.pem cert.pem\"\n";
    let valid = [(format!("{IDLE_SERVER}{verify}"), "cert.pem: OK"), (format!("{server}{client}"), "True")];
    for (script, printed) in sample(2, valid) {
        assert_eq!(run(format!("date 2099-01-01\n{script}")), format!("exit code: 0\nstdout:\n{printed}\nstderr:\n"));
    }
    let cases = [
        (format!("{IDLE_SERVER}{verify}{verify}"), "2000-01-01"),
        (format!("{server}{client}"), "2000-01-01"),
        (format!("date 2199-01-01\n{server}{client}"), "2199-01-01"),
    ];
    for (script, date) in sample(3, cases) {
        let output = run(script);
        assert!(output.starts_with("exit code: 1\n"), "{output}");
        assert_eq!(output.matches(&format!("the nodes' date starts at {date}, ")).count(), 1, "{output}");
    }
    let expected = run(format!("{IDLE_SERVER}! {verify}exec s1 \"false\"\n"));
    assert!(expected.starts_with("exit code: 1\n") && !expected.contains("2000-01-01"), "{expected}");
}

#[needs(ptrace)]
#[test]
fn a_server_that_dies_of_a_certificate_gets_the_hint() {
    let program = "sh -c 'echo x509: certificate has expired or is not yet valid >&2; exit 1'";
    for rest in ["port=443\ncluster servers=1", "\nnodes 1"] {
        let output = master(repository_view(), &["--time", "virtual"], &format!("run \"{program}\" {rest}\n"));
        assert_eq!(output.matches("the nodes' date starts at 2000-01-01, ").count(), 1, "{output}");
    }
}

#[needs(python3)]
#[test]
fn servers_without_the_supervisor_cause_one_warning() {
    let program = "run \"python3 tests/trust/programs/idle.py errors\"\nnodes 2\n";
    let cases = [("virtual", "cluster servers=2 clients=1\n"), ("shims", program), ("wall", program)];
    for (time, nodes) in sample(2, cases) {
        let output = master(repository_view(), &["--time", time], &format!("date 2030-01-31\n{nodes}"));
        assert_eq!(output.matches(":1: `date` has no effect on ").count(), 1, "{output}");
    }
}
