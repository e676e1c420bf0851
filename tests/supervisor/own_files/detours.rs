//! Tests the indirect ways to a file: descriptors, links, `chroot`, and the kernel's own writes.

use test_needs::needs;

use super::{HOSTS, master, state_of};
use crate::supervisor::setup::sample;
use crate::support::binary::{Run, golden};
use crate::support::project::Project;

/// Runs a file of the project on a server. It must succeed, and leave the project as it was.
fn assert_harmless(host: Option<&str>, project: &Project, options: &str, command: &str) {
    let before = state_of(project);
    let script = format!("run \"sleep infinity\" network=ip {options}\ncluster servers=1\nexec s1 \"{command}\"\n");
    let output = golden(&Run::begin(&mut master(host, project, &Project::new()), script).end());
    assert!(output.starts_with("exit code: 0\n"), "{host:?}: {output}");
    assert_eq!(state_of(project), before);
}

#[needs(cc, find, ptrace, python3)]
#[test]
fn a_descriptor_leads_neither_to_the_original_nor_to_another_file() {
    let program = r#"import errno, os
def assert_refused(change):
    try:
        change()
    except OSError as error:
        assert error.errno == errno.EROFS, error
    else:
        assert False
replaced = os.open("replaced", os.O_RDONLY)
os.remove("replaced")
os.symlink("kept", "replaced")
assert_refused(lambda: open(f"/proc/self/fd/{replaced}", "w"))
fifo = os.open("fifo", os.O_RDONLY | os.O_NONBLOCK)
assert_refused(lambda: os.fchmod(fifo, 0))
assert_refused(lambda: open("/run/splitbrain/nodes/exchange", "w"))
assert open("kept").read() == "old\n"
"#;
    let project = Project::with_files(&[("a.py", program), ("kept", "old\n"), ("replaced", "old\n")]);
    project.shell("mkfifo fifo");
    for host in sample(2, HOSTS) {
        assert_harmless(host, &project, "", "python3 a.py");
    }
}

#[needs(cc, find, ptrace, python3)]
#[test]
fn the_kernel_writes_no_core_file() {
    let program = r#"import os, resource
if os.fork() == 0:
    resource.setrlimit(resource.RLIMIT_CORE, (-1, -1))
    os.kill(os.getpid(), 3)
assert not os.WCOREDUMP(os.wait()[1])
"#;
    assert_harmless(None, &Project::with_files(&[("a.py", program)]), "", "python3 a.py");
}

#[needs(cc, find, ptrace, python3, namespaces)]
#[test]
fn a_working_directory_outside_a_chroot_is_read_only() {
    let program = r#"import errno, os
os.mkdir("/tmp/own-jail")
os.chroot("/tmp/own-jail")
for name in ["kept", "new"]:
    try:
        os.open(name, os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
    except OSError as error:
        assert error.errno == errno.EROFS, error
os.mkdir("/inside")
"#;
    assert_harmless(None, &Project::with_files(&[("a.py", program), ("kept", "old\n")]), "user=root", "python3 a.py");
}

#[needs(cc, find, ptrace)]
#[test]
fn a_node_can_create_a_name_that_the_host_hides_from_it() {
    let lock = tempfile::Builder::new().suffix(".lock").tempfile_in("/tmp").unwrap();
    for host in sample(2, HOSTS) {
        assert_harmless(host, &Project::new(), "", &format!("sh -c 'echo 1 > {}'", lock.path().display()));
        assert_eq!(std::fs::read(lock.path()).unwrap(), b"");
    }
}

#[needs(cc, find, grep, ptrace)]
#[test]
fn a_link_deep_in_the_copy_leads_to_the_copy() {
    let project = Project::with_files(&[("kept", "old\n")]);
    project.shell("mkdir -p a/b; ln -s \"$(pwd -P)/kept\" a/b/link");
    for host in sample(2, HOSTS) {
        assert_harmless(host, &project, "folder={copy}", "sh -ec 'echo new > a/b/link; grep new kept'");
    }
}

#[needs(find, ptrace, python3)]
#[test]
fn a_directory_that_cannot_be_searched_still_lists_its_names() {
    let program = "import os\nos.makedirs('a/b')\nos.chmod('a', 0o400)\nassert os.listdir('a') == ['b']\n";
    assert_harmless(None, &Project::with_files(&[("a.py", program)]), "user=app", "python3 a.py");
}
