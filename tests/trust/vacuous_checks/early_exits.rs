//! A check after `exit` never runs, and the run says so.

use super::{Directory, assert_says};

#[test]
fn a_check_after_exit_is_a_warning() {
    for (name, script, warning) in [
        (
            "s.txt",
            "cluster servers=1\nexit\nexpect alive s9\n",
            "s.txt:3: `expect` never runs, because the script ends on line 2",
        ),
        ("s.txt", "cluster servers=1\ndone\nwait 1s\nverify all\n! get c1 x\n", "comment it out (and 1 more like it)"),
        ("s.txt", "param n = 1\ncluster servers=$n\nexit\ninclude checks.txt\n", "s.txt:4: `include` never runs"),
        ("s.yaml", "steps:\n- joinServer: 1\n- exit\n- verify: all\n", "s.yaml:4: `verify` never runs"),
    ] {
        let directory = Directory::with_script("");
        directory.write(name, script);
        assert_says(&directory.master(name), 0, warning);
        assert_says(&directory.master(&format!("{name} --deny-warnings")), 1, warning);
    }
}

#[test]
fn other_text_after_exit_is_no_warning() {
    let directory =
        Directory::with_script("cluster servers=1\nexpect alive s1\nexit\n# expect leader\nkill s1\nnotes\n");
    assert_says(&directory.master("s.txt --deny-warnings"), 0, "");
}
