//! Short writes agree with the kernel, reads and writes can be slow, and a loss by damage is a failure.

use test_needs::needs;

use crate::supervisor::setup::{IDLE_SERVER, assert_ends, output_of};
use crate::support::project::Project;

/// The simulated disk has pages of 4 KiB, as every kernel for x86-64 has.
#[cfg(target_arch = "x86_64")]
#[needs(python3, ptrace, unshare, mount, root, namespaces)]
#[test]
fn short_writes_agree_with_a_full_file_system() {
    let project = Project::with_files(&[("short_writes.py", include_str!("short_writes.py"))]);
    let script = r#"exec s1 "python3 -S short_writes.py prepare {data}"
disk s1 full
exec s1 "python3 -S short_writes.py write {data}"
"#;
    let simulated = output_of(project.path(), &format!("{IDLE_SERVER}{script}"));
    assert!(simulated.contains("plain-small-many 3996 ENOSPC 4096 "), "{simulated}");
    let real = project.shell(
            "mkdir real && unshare -rm sh -c 'mount -t tmpfs -o size=2m none real && python3 short_writes.py prepare real &&
            { cat /dev/zero > real/rest 2> /dev/null; python3 short_writes.py write real; }'",
        );
    assert_eq!(simulated.trim_end(), real.trim_end());
}

#[needs(python3, ptrace)]
#[test]
fn reads_and_writes_can_be_slow() {
    let timer = "import os, sys, time
fd = os.open(sys.argv[1] + '/f', os.O_RDWR | os.O_CREAT)
for call in (lambda: os.pwrite(fd, b'abc', 0), lambda: os.pread(fd, 3, 0), lambda: os.read(fd, 2), lambda: os.fsync(fd)):
    start = time.monotonic()
    print(call(), round(time.monotonic() - start), end=' ')
";
    let project = Project::with_files(&[("timer.py", timer)]);
    let time = "exec s1 \"python3 -S timer.py {data}\"\n";
    let script =
        format!("{IDLE_SERVER}disk s1 slow 2s calls=reads\n{time}disk s1 heal\ndisk s1 slow 3s calls=writes\n{time}");
    let output = output_of(project.path(), &script);
    let lines: Vec<_> = output.lines().map(str::trim_end).collect();
    assert_eq!(lines, ["3 0 b'abc' 2 b'ab' 2 None 0", "3 3 b'abc' 0 b'ab' 0 None 0"]);
}

#[needs(ptrace)]
#[test]
fn a_damaged_server_may_refuse_to_start_but_must_not_lose_data() {
    let script = |server: &str, damage: &str| {
        format!(
            r#"run "sh -c '{server}; exec sleep infinity'" network=ip agreement consensus \
  read="sh -c 'cat {{data}}/{{key}} || true'" write="sh -c 'echo {{value}} > {{data}}/{{key}}; sync'"
cluster servers=1 clients=1
must put c1 x 1234
kill s1
disk s1 {damage} in "x"
restart s1
wait 1s
may get c1 x
verify linearizable
"#
        )
    };
    let project = Project::new();
    let checks_file = "test ! -e {data}/x || grep -q 1234 {data}/x || exit 1";
    for damage in ["flip 1", "truncate 2"] {
        assert_ends(project.path(), &script("true", damage), 1, "linearizable");
        let refusal = script(checks_file, damage).replace("may get", "! get").replace("verify linearizable", "");
        assert_ends(project.path(), &refusal, 0, "");
    }
}
