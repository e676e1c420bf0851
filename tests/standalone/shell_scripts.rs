//! What shell scripts and service managers rely on.

use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use test_needs::needs;

use super::harness::{Cluster, Plan, WITH_SECRET, ended};

/// Starts server 1 after a command of the shell.
fn start_after(cluster: &mut Cluster, setting: &str) {
    let server = cluster.server_command(&["1"]);
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!("{setting}; exec \"$0\" \"$@\"")]).arg(server.get_program()).args(server.get_args());
    shell.current_dir(cluster.path(""));
    cluster.start_as(1, shell);
}

#[test]
fn a_piped_client_that_leaves_without_an_answer_exits_with_5() {
    let cluster = Cluster::planned(Plan::by_port("raft"));
    assert_eq!(ended(cluster.client_command(&["1"]), "put a 1\nexit\n").status.code(), Some(5));
}

#[test]
fn a_server_works_up_to_the_file_size_limit_and_then_says_why_it_stops() {
    let mut cluster = Cluster::planned(Plan { servers: 1, ..Plan::of("raft") });
    start_after(&mut cluster, "ulimit -f 40");
    let mut client = cluster.client(1);
    assert_eq!(client.ask("put 'a' 1"), "success");
    client.begin(&format!("put 'a' '{}'", "x".repeat(50_000)));
    cluster.server(1).wait_for_remark("File too large");
    assert_eq!(cluster.take(1).wait_until_it_leaves().1, Some(4));
}

#[test]
fn new_data_is_private_with_or_without_a_secret() {
    for arguments in [WITH_SECRET, &[]] {
        let mut cluster = Cluster::with_secrets(Plan { servers: 1, arguments, ..Plan::of("raft") });
        start_after(&mut cluster, "umask 022");
        cluster.answers(1, "put a 1\n");
        let mode = |name| cluster.data(1).join(name).metadata().unwrap().permissions().mode() & 0o777;
        assert_eq!(["..", ".", "log", "founding.json", "members.json"].map(mode), [0o700, 0o700, 0o600, 0o600, 0o600]);
    }
}

#[needs(unshare, namespaces)]
#[test]
fn a_server_listens_beyond_loopback_only_with_a_secret_or_on_request() {
    for (options, code) in [(&[][..], 2), (&["--no-secret"], 0), (WITH_SECRET, 0)] {
        let cluster = Cluster::with_secrets(Plan { servers: 1, ..Plan::of("raft") });
        let server = cluster.server_command(&[&["1", "--listen", "0.0.0.0"], options].concat());
        // Nobody can reach a new network namespace.
        let mut isolated = Command::new("unshare");
        isolated.arg("-rn").arg(server.get_program()).args(server.get_args()).current_dir(cluster.path(""));
        let output = ended(isolated, "exit\n");
        let errors = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(code), "{errors}");
        assert_eq!(errors.contains("--no-secret"), code != 0, "{errors}");
        assert_eq!(cluster.data(1).exists(), code == 0);
    }
}
