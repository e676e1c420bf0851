//! A submission that cannot be read gets no grade, and the reason names the file.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;

use test_needs::needs;
use test_series::one_of;

use super::{GRADE, master_under, open_project};

#[needs(root, setpriv, linux)]
#[test]
fn the_reason_has_the_path_within_the_submission() {
    let cases = [
        ("ada/notes", 0o000, "`./notes`"),
        ("ada/notes", 0o111, "`./notes`"),
        ("ada/notes", 0o444, "`./notes/todo`"),
        ("ada/notes/todo", 0o000, "`./notes/todo`"),
        ("ada", 0o111, "`./`"),
    ];
    for (path, mode, named) in cases.into_iter().step_by(one_of(3)) {
        let project = open_project(&[("hw/a.txt", "run \"sh a.sh\"\nnodes 1\nworkload echo\n"), ("ada/a.sh", "")]);
        fs::create_dir(project.join("ada/notes")).unwrap();
        project.write("ada/notes/todo", "");
        fs::set_permissions(project.join(path), Permissions::from_mode(mode)).unwrap();
        let arguments = [&GRADE[..], &["--box", "off"]].concat();
        let outcome = master_under(&project, "--reuid 65534 --regid 65534 --clear-groups", &arguments);
        assert_eq!(outcome.code, Some(4), "{outcome:?}");
        let grades = project.read("out/grades.csv");
        assert!(grades.contains("\nada,,1,") && grades.contains(named), "{path} {mode:o}: {grades}");
    }
}
