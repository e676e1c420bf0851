//! Lookups of names can fail or take time, and a server can return with a new address.

use test_needs::needs;

use crate::supervisor::setup::{assert_ends, output_of};
use crate::support::project::Project;

const CLUSTER: &str = "run \"python3 -S -m http.server 80\" port=80 addresses=changing\ncluster servers=2\n";

const LOOK_UP: &str = r#"import socket, sys, time
start = time.monotonic()
try:
    result = socket.getaddrinfo(sys.argv[1], 80, socket.AF_INET)[0][4][0]
    socket.create_connection((result, 80), timeout=1)
except socket.gaierror as error:
    result = "again" if error.errno == socket.EAI_AGAIN else error
except socket.timeout:
    result += " is silent"
print(result, round(time.monotonic() - start))
"#;

#[needs(python3, ptrace)]
#[test]
fn lookups_fail_take_time_and_find_a_new_address() {
    let project = Project::with_files(&[("look_up.py", LOOK_UP)]);
    let steps = [
        ("", "s2", "10.0.0.2 0"),
        ("lookups s1 fail", "s2", "again 0"),
        ("", "s1", "10.0.0.1 0"),
        ("kill s1\nrestart s1", "s2", "again 0"),
        ("lookups s1 slow 2s", "s2", "10.0.0.2 2"),
        ("heal", "s2", "10.0.0.2 0"),
        ("kill s2\nrestart s2 address=new", "s2", "10.193.0.2 0"),
        ("", "10.0.0.2", "10.0.0.2 is silent 1"),
        ("kill s2\nrestart s2 address=new", "s2", "10.194.0.2 0"),
    ];
    let mut script = CLUSTER.to_owned();
    let mut expected = String::new();
    for (lines, name, result) in steps {
        script += &format!("{lines}\nexec s1 \"python3 -S look_up.py {name}\"\n");
        expected += &format!("{result}\n");
    }
    assert_eq!(output_of(project.path(), &script), expected);
}

#[needs(ptrace)]
#[test]
fn a_system_must_opt_into_new_addresses() {
    let script = "run \"sleep infinity\" network=ip\ncluster servers=1\nkill s1\nrestart s1 address=new\n";
    assert_ends(Project::new().path(), script, 2, "add `addresses=changing`");
}
