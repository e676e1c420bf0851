//! However a program is started, it keeps only the capabilities of a server. These tests only read `/proc/self/status`.

use std::fs;

use test_needs::needs;
use test_series::one_of;

use super::{GRADE, master, master_under, open_project};
use crate::support::sampling::staggered;

/// `CHOWN`, `DAC_OVERRIDE`, `FOWNER`, `FSETID`, `KILL`, `SETGID`, `SETUID`, `SETPCAP`, `NET_BIND_SERVICE`, `IPC_LOCK`,
/// `SYS_CHROOT` and `AUDIT_WRITE`.
const SERVER: u64 = 0x2004_45fb;
const NET_RAW: u64 = 1 << 13;
/// Root with a capability in every set, and an ordinary user with an ambient one, as a service may have.
const ROOT: &str = "--inh-caps +sys_nice --ambient-caps +sys_nice";
const USER: &str = "--reuid 65534 --regid 65534 --clear-groups --inh-caps +sys_nice --ambient-caps +sys_nice";

/// Reports its sets in one line and fails, so that every way of starting it shows that line.
const PROBE: &str = r#"echo "error: sets" $(grep -E '^(Cap|NoNewPrivs)' /proc/self/status | cut -f2) end >&2; exit 1"#;

/// Each way to start a program: its name, the value of `--time`, the script, and the capabilities that it may have.
const STARTS: [(&str, &str, &str, u64); 6] = [
    ("lockstep", "auto", "run \"sh probe.sh\"\ncluster servers=1", SERVER),
    ("supervisor", "virtual", "run \"sh probe.sh\"\nnodes 1", SERVER),
    ("shim", "shims", "run \"sh probe.sh\"\nnodes 1", SERVER),
    ("real time", "wall", "run \"sh probe.sh\"\nnodes 1", SERVER),
    ("network", "virtual", "run \"sh probe.sh\" port=80\ncluster servers=1", SERVER),
    ("exec", "virtual", "run \"sleep 60\" network=ip\ncluster servers=1 clients=1\nexec s1,c1 \"sh probe.sh\"", SERVER),
];
const STARTS_WITH_DEVICE: [(&str, &str, &str, u64); 3] = [
    ("network", "wall", "run \"sh probe.sh\" port=80\ncluster servers=1", SERVER | NET_RAW),
    ("outside", "auto", "run \"sh probe.sh\" port=80 outside=\"db=localhost:1\"\ncluster servers=1", SERVER | NET_RAW),
    (
        "exec",
        "wall",
        "run \"sleep 60\" network=ip\ncluster servers=1 clients=1\nexec s1,c1 \"sh probe.sh\"",
        SERVER | NET_RAW,
    ),
];

/// Checks every report of the probe in `text`. An ordinary user cannot shrink the bounding set, but has `NoNewPrivs`.
fn assert_within(case: &str, user: &str, text: &str, allowed: u64) {
    let reports: Vec<_> = text.split("error: sets ").skip(1).filter_map(|rest| rest.split_once(" end")).collect();
    assert!(!reports.is_empty(), "{case}: {text}");
    for (report, _) in reports {
        let sets: Vec<_> = report.split(' ').map(|set| u64::from_str_radix(set, 16).unwrap()).collect();
        let [inheritable, permitted, effective, bounding, ambient, no_new_privs] = sets[..] else { panic!("{report}") };
        let held = permitted | effective | if user == ROOT { bounding } else { 0 };
        let allowed = if user == ROOT { allowed } else { 0 };
        assert_eq!((held & !allowed, inheritable, ambient, no_new_privs), (0, 0, 0, 1), "{case}, {user}: {report}");
    }
}

fn assert_starts(starts: &[(&str, &str, &str, u64)], user: &str) {
    for (name, time, script, allowed) in starts {
        let project = open_project(&[("probe.sh", PROBE), ("script.txt", script)]);
        assert_within(name, user, &master_under(&project, user, &["--time", time, "script.txt"]).text, *allowed);
    }
}

#[needs(grep, root, setpriv, ptrace, namespaces)]
#[test]
fn programs_keep_only_the_capabilities_of_a_server() {
    assert_starts(&staggered(STARTS, 3, 0), ROOT);
    assert_starts(&staggered(STARTS, 3, 1), USER);
}

#[needs(grep, root, setpriv, namespaces, tun)]
#[test]
fn programs_with_a_network_device_also_keep_raw_sockets() {
    assert_starts(&staggered(STARTS_WITH_DEVICE, 3, 0), ROOT);
}

#[needs(grep, root, setpriv, ptrace, namespaces)]
#[test]
fn graded_builds_and_servers_keep_no_more() {
    let cases = [(ROOT, "on", 0), (ROOT, "off", SERVER), (USER, "on", 0), (USER, "off", 0)];
    for (user, sandbox, allowed) in cases.into_iter().step_by(one_of(4)) {
        let project = open_project(&[
            ("ada/probe.sh", PROBE),
            ("hw/lockstep.txt", &format!("{}\nworkload echo rate=5 time=1s", STARTS[0].2)),
            ("hw/supervisor.txt", &format!("{}\nworkload echo rate=5 time=1s", STARTS[1].2)),
            ("hw/network.txt", &format!("{}\nexpect exec s1 \"echo a\" == a", STARTS[4].2)),
        ]);
        let arguments = [&GRADE[..], &["--box", sandbox, "--seeds", "1"]].concat();
        let graded = master_under(&project, user, &arguments);
        for log in ["lockstep/seed-1/s1.log", "supervisor/seed-1/n0.log", "network/seed-1/s1.log"] {
            let text = fs::read_to_string(project.join("out/ada").join(log));
            let text = text.unwrap_or_else(|error| panic!("{log}, {user}, box {sandbox}: {error}\n{}", graded.text));
            assert_within(log, user, &text, allowed);
        }
        let built = master_under(&project, user, &[&arguments[..], &["--resume", "--build", "sh probe.sh"]].concat());
        assert_within("build", user, &built.text, allowed);
    }
}

#[needs(root, "/usr/bin/python3", ptrace, namespaces, tun)]
#[test]
fn a_server_binds_a_low_port_and_drops_to_another_user() {
    let server = "import os, socket, time\ns = socket.create_server(('', 80))\nopen(os.environ['SPLITBRAIN_DATA'] + '/f', 'w')\n\
                  os.chown(os.environ['SPLITBRAIN_DATA'] + '/f', 1, 1)\nos.chroot('/tmp')\nos.setgroups([])\nos.setgid(1)\nos.setuid(1)\n\
                  t = socket.create_server(('', 81))\ntime.sleep(60)";
    let script = "run \"/usr/bin/python3 server.py\" port=81\ncluster servers=1";
    for time in ["virtual", "wall"].into_iter().step_by(one_of(2)) {
        let outcome =
            master(&open_project(&[("server.py", server), ("script.txt", script)]), &["--time", time, "script.txt"]);
        assert_eq!(outcome.code, Some(0), "{time}: {}", outcome.text);
    }
}
