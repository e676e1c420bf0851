//! Crosses each way in which a user's file gets into a data directory with each fault. None changes or loses the file.

use std::fs;

use test_needs::needs;
use test_series::one_of;

use super::{ORDINARY_USER, give_to_ordinary_user, master_under, open_project};
use crate::support::project::quoted;

/// Each command tries to bring the file `$FROM/f` to `$TO/f`.
const WAYS: [&str; 11] = [
    "mv $FROM/f $TO/f",
    "rmdir $TO; mv $FROM $TO",
    "mv $FROM/f $TO/g; mv $TO/g $TO/f",
    "mv $FROM/f $TO/f; chmod 0 $TO/f $TO",
    "cp -p $FROM/f $TO/f; rm $FROM/f",
    "cat $FROM/f > $TO/f; rm $FROM/f",
    "cp $FROM/f $TO/g; rm $FROM/f",
    "ln $FROM/f $TO/f || cp $FROM/f $TO/f; rm $FROM/f",
    "ln $FROM/f $TO/f || true",
    "ln -s $FROM/f $TO/f",
    "rmdir $TO; ln -s $FROM $TO",
];
const WITHOUT_NAMESPACES: &str = "--bounding-set -sys_admin";
const BY_EXEC: &str = "run \"sleep 60\" network=ip\ncluster servers=1\nexec s1 \"sh bring.sh\"\n";
const BY_PROGRAM: &str = "run \"sh -c 'sh bring.sh; echo up; sleep 60'\" network=ip ready=up\ncluster servers=1\n";
const BY_REPORTING_NODE: &str = "run \"sh node.sh\"\ncluster servers=1\n";
/// Speaks the node protocol, and reports a user's file as its unsynced log, if it gets a hard link to that.
const NODE: &str = r#"
read -r init
sh bring.sh
ln ada/log "$SPLITBRAIN_DATA/log" || cp ada/log "$SPLITBRAIN_DATA/log"
echo '{"src":"s1","dest":"master","body":{"type":"init_ok","in_reply_to":1,"lockstep":1}}'
echo '{"src":"s1","dest":"disk","body":{"type":"append","file":"log","length":4}}'
echo '{"src":"s1","dest":"clock","body":{"type":"done","step":1}}'
read -r end || true
"#;
const FAULTS: [&str; 6] =
    ["", "kill s1", "crash s1", "disk s1 torn\ncrash s1", "disk s1 lie\ncrash s1", "kill s1\ndisk s1 wipe"];

fn flips() -> String {
    (0..2 * WAYS.len()).map(|number| format!("disk s1 flip 0 in \"{number}\"\n")).collect::<Vec<_>>().concat()
}

/// Runs a script in which `bring.sh` uses every way, from the working directory and from one that no command names.
fn assert_spares_files(setpriv: &str, arguments: &[&str], script: &str) {
    let project = open_project(&[("script.txt", script), ("node.sh", NODE), ("ada/log", "mine")]);
    let elsewhere = open_project(&[]);
    // With an empty `IFS`, the paths in variables need no quotes.
    let (mut commands, mut files) = ("mkdir brought || exit 0\nset -e\nIFS=\n".to_owned(), Vec::new());
    for way in WAYS {
        for place in [&project, &elsewhere] {
            let number = files.len();
            let (from, content) = (place.join(format!("ada/{number}")), format!("{number}: {way}"));
            fs::create_dir(&from).unwrap();
            fs::write(from.join("f"), &content).unwrap();
            commands += &format!("FROM={} TO=$SPLITBRAIN_DATA/{number}; mkdir $TO; {way}\n", quoted(&from));
            files.push((from.join("f"), content));
        }
    }
    project.write("bring.sh", &commands);
    if setpriv == ORDINARY_USER {
        give_to_ordinary_user(&project);
        give_to_ordinary_user(&elsewhere);
    }
    let outcome = master_under(&project, setpriv, &[arguments, &["script.txt"]].concat());
    let context = format!("{setpriv} {arguments:?}\n{script}\n{}", outcome.text);
    assert!(matches!(outcome.code, Some(0 | 5)), "{context}");
    for (path, content) in files {
        assert_eq!(fs::read_to_string(path).unwrap(), content, "{context}");
    }
    assert_eq!(project.read("ada/log"), "mine", "{context}");
}

#[needs(root, setpriv, ptrace, namespaces)]
#[test]
#[ignore = "slow"]
fn faults_of_supervised_programs_spare_the_files() {
    let others = [
        &flips(),
        "crash s1 after 0 calls\nexec s1 \"sh -c '(sleep 1; sync) >/dev/null 2>&1 &'\"\nwait 2s",
        "crash s1 at call 9999 keep-names",
        "disk s1 full\ndisk s1 slow 1ms\ndisk s1 fail writes\ndisk s1 fail syncs\nexec s1 \"sync\"\ncrash s1",
    ];
    for setpriv in [ORDINARY_USER, WITHOUT_NAMESPACES] {
        for fault in FAULTS.into_iter().chain(others) {
            assert_spares_files(setpriv, &[], &format!("{BY_EXEC}{fault}\n"));
        }
        assert_spares_files(setpriv, &[], &format!("{BY_PROGRAM}{}crash s1\n", flips()));
        let script = format!("{BY_EXEC}crash s1\nrestart s1\nexec s1 \"true\"\n");
        assert_spares_files(setpriv, &["crashes", "--calls", "1"], &script);
        let script = format!("{BY_EXEC}nemesis for 5s\nexec s1 \"true\"\n");
        assert_spares_files(setpriv, &["explore", "--faults", "power", "--seeds", "1..2", "-j1", "--script"], &script);
    }
}

#[needs(root, setpriv)]
#[test]
#[ignore = "slow"]
fn faults_of_nodes_that_report_their_writes_spare_the_files() {
    for fault in FAULTS.into_iter().chain(["disk s1 flip 0", &flips()]) {
        assert_spares_files(ORDINARY_USER, &[], &format!("{BY_REPORTING_NODE}{fault}\n"));
    }
}

#[needs(grep, root, setpriv, ptrace)]
#[test]
fn a_crash_undoes_nothing_behind_a_link() {
    for setpriv in [ORDINARY_USER, WITHOUT_NAMESPACES].into_iter().step_by(one_of(2)) {
        let script = r#"run "sleep 60" network=ip share=ada
cluster servers=1
exec s1 "sh -c 'rmdir {data}; ln -s \"$PWD\"/ada {data}; sync'"
kill s1
restart s1
exec s1 "sh -c 'echo new > {data}/f'"
crash s1
restart s1
exec s1 "grep -q new {data}/f"
"#;
        let project = open_project(&[("script.txt", script), ("ada/f", "old\n")]);
        if setpriv == ORDINARY_USER {
            give_to_ordinary_user(&project);
        }
        let outcome = master_under(&project, setpriv, &["script.txt"]);
        assert!(matches!(outcome.code, Some(0 | 5)), "{outcome:?}");
        assert_eq!(project.read("ada/f"), "new\n");
    }
}
