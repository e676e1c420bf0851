//! Every subcommand removes what an ordinary user's nodes leave, whatever its modes, and follows no link.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use test_needs::needs;

use super::{GRADE, ORDINARY_USER, give_to_ordinary_user, master_under, open_project};

const LOCK: &str = "run \"sleep 60\" network=ip\ncluster servers=1\nexec s1 \"sh -c 'ln -s \\\"$PWD\\\"/ada {data}/link; \
                    cd {data}; mkdir -p a/b; echo x > a/b/f; chmod 0 a/b/f a/b; chmod 555 a .'\"\n";

#[needs(grep, root, setpriv, ptrace, namespaces)]
#[test]
#[ignore = "slow"]
fn locked_directories_are_changed_and_removed() {
    let empty = "restart s1\nexec s1 \"test ! -e {data}/a\"";
    let flipped = "disk s1 flip 0 in \"a\"\nexpect exec s1 \"stat -c %a {data}/a/b\" == 0\n\
                   exec s1 \"sh -c 'cd {data}/a; chmod 700 b b/f; grep -q y b/f'\"";
    let cases: [(&[&str], &str); 10] = [
        (&["hw/a.txt"], ""),
        (&["hw/a.txt"], &format!("crash s1\n{empty}")),
        (&["hw/a.txt"], &format!("kill s1\ndisk s1 wipe\n{empty}")),
        (&["hw/a.txt"], flipped),
        (&["hw/a.txt", "--out", "record", "--force"], ""),
        (&["test", "--scripts", "hw"], ""),
        (&["crashes", "hw/a.txt", "--calls", "5..6", "-j1"], "crash s1\nrestart s1"),
        (&["explore", "--script", "hw/a.txt", "--faults", "power", "--seeds", "1..2", "-j1"], "nemesis for 9s"),
        (&GRADE, ""),
        (&[&GRADE[..], &["--box", "off"]].concat(), ""),
    ];
    for (arguments, lines) in cases {
        let script = format!("{LOCK}{lines}\nexpect exec s1 \"echo a\" == a\n");
        let project = open_project(&[("hw/a.txt", &script), ("ada/mine", "")]);
        let linked = project.join("ada");
        give_to_ordinary_user(&project);
        fs::set_permissions(&linked, fs::Permissions::from_mode(0o555)).unwrap();
        // The second run replaces the record of the first.
        for _ in 0..=usize::from(arguments.contains(&"--force")) {
            let outcome = master_under(&project, ORDINARY_USER, arguments);
            assert_eq!(outcome.code, Some(0), "{arguments:?} {lines}\n{}", outcome.text);
        }
        assert_eq!(fs::read_dir(project.temporary()).unwrap().count(), 0, "{arguments:?} {lines}");
        assert!(linked.join("mine").exists() && linked.metadata().unwrap().permissions().readonly());
    }
}
