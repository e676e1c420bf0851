//! A check after `exit` never runs, and the run says so.

use test_series::one_of;

use super::{assert_says, master, project_with};

#[test]
fn a_check_after_exit_is_a_warning() {
    let cases = [
        (
            "s.txt",
            "cluster servers=1\nexit\nexpect alive s9\n",
            "s.txt:3: `expect` never runs, because the script ends on line 2",
        ),
        ("s.txt", "cluster servers=1\ndone\nwait 1s\nverify all\n! get c1 x\n", "comment it out (and 1 more like it)"),
        ("s.txt", "param n = 1\ncluster servers=$n\nexit\ninclude checks.txt\n", "s.txt:4: `include` never runs"),
        ("s.yaml", "steps:\n- joinServer: 1\n- exit\n- verify: all\n", "s.yaml:4: `verify` never runs"),
    ];
    for (name, script, warning) in cases.into_iter().step_by(one_of(3)) {
        let directory = project_with("");
        directory.write(name, script);
        assert_says(&master(&directory, name), 0, warning);
        assert_says(&master(&directory, &format!("{name} --deny-warnings")), 1, warning);
    }
}

#[test]
fn other_text_after_exit_is_no_warning() {
    let directory = project_with("cluster servers=1\nexpect alive s1\nexit\n# expect leader\nkill s1\nnotes\n");
    assert_says(&master(&directory, "s.txt --deny-warnings"), 0, "");
}
