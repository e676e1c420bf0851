//! Crosses each way in which a user's file gets into a data directory with each fault. None changes or loses the file.

use std::fs;
use std::path::Path;

use test_needs::needs;
use test_series::one_of;

use super::{ORDINARY_USER, give_to_ordinary_user, master_under, open_project};
use crate::support::project::quoted;
use crate::support::waiting::wait_until;

/// What must be true of a file after the run.
#[derive(Clone, Copy, PartialEq)]
enum Fate {
    Saved,
    /// It is saved if a supervisor has seen its removal.
    SavedIfSupervised,
    Untouched,
}

/// Each command brings the file `$FROM/f` to `$TO/f`. Renames come first, because they make earlier changes durable.
const WAYS: [(&str, Fate); 11] = [
    ("mv $FROM/f $TO/f", Fate::Saved),
    ("rmdir $TO; mv $FROM $TO", Fate::Saved),
    ("mv $FROM/f $TO/g; mv $TO/g $TO/f", Fate::Saved),
    ("mv $FROM/f $TO/f; chmod 0 $TO/f $TO", Fate::Saved),
    ("cp -p $FROM/f $TO/f; rm $FROM/f", Fate::SavedIfSupervised),
    ("cat $FROM/f > $TO/f; rm $FROM/f", Fate::SavedIfSupervised),
    ("cp $FROM/f $TO/g; rm $FROM/f", Fate::SavedIfSupervised),
    ("ln $FROM/f $TO/f || cp $FROM/f $TO/f; rm $FROM/f", Fate::Saved),
    ("ln $FROM/f $TO/f || true", Fate::Untouched),
    ("ln -s $FROM/f $TO/f", Fate::Untouched),
    ("rmdir $TO; ln -s $FROM $TO", Fate::Untouched),
];
const WITHOUT_NAMESPACES: &str = "--bounding-set -sys_admin";
const BY_EXEC: &str = "run \"sleep 60\" network=ip\ncluster servers=1\nexec s1 \"sh bring.sh\"\n";
const BY_PROGRAM: &str = "run \"sh -c 'sh bring.sh; echo up; sleep 60'\" network=ip ready=up\ncluster servers=1\n";
const BY_REPORTING_NODE: &str = "run \"sh node.sh\"\ncluster servers=1\n";
/// Speaks the node protocol, and reports a hard link to a user's file as its unsynced log.
const NODE: &str = r#"
read -r init
sh bring.sh
ln ada/log "$SPLITBRAIN_DATA/log"
echo '{"src":"s1","dest":"master","body":{"type":"init_ok","in_reply_to":1,"lockstep":1}}'
echo '{"src":"s1","dest":"disk","body":{"type":"append","file":"log","length":4}}'
echo '{"src":"s1","dest":"clock","body":{"type":"done","step":1}}'
read -r end || true
"#;
const FAULTS: [&str; 6] =
    ["", "kill s1", "crash s1", "disk s1 torn\ncrash s1", "disk s1 lie\ncrash s1", "kill s1\ndisk s1 wipe"];

fn contents_below(path: &Path) -> Vec<String> {
    match fs::read_dir(path) {
        Ok(entries) => entries.flat_map(|entry| contents_below(&entry.unwrap().path())).collect(),
        Err(_) => fs::read_to_string(path).into_iter().collect(),
    }
}

fn flips() -> String {
    (0..2 * WAYS.len()).map(|number| format!("disk s1 flip 0 in \"{number}\"\n")).collect::<Vec<_>>().concat()
}

/// Runs a script in which `bring.sh` uses every way, from the working directory and from one that no command names.
fn assert_spares_files(setpriv: &str, arguments: &[&str], script: &str) {
    let project = open_project(&[("script.txt", script), ("node.sh", NODE), ("ada/log", "mine")]);
    let elsewhere = open_project(&[]);
    // With an empty `IFS`, the paths in variables need no quotes.
    let (mut commands, mut files) = ("mkdir brought || exit 0\nset -e\nIFS=\n".to_owned(), Vec::new());
    for (way, fate) in WAYS {
        for (place, is_listed) in [(&project, true), (&elsewhere, false)] {
            let number = files.len();
            let (from, content) = (place.join(format!("ada/{number}")), format!("{number}: {way}"));
            fs::create_dir(&from).unwrap();
            fs::write(from.join("f"), &content).unwrap();
            commands += &format!("FROM={} TO=$SPLITBRAIN_DATA/{number}; mkdir $TO; {way}\n", quoted(&from));
            files.push((from.join("f"), content, fate, is_listed));
        }
    }
    project.write("bring.sh", &commands);
    if setpriv == ORDINARY_USER {
        give_to_ordinary_user(&project);
        give_to_ordinary_user(&elsewhere);
    }
    // Birth times are only as exact as the kernel's tick.
    let file_time = || tempfile::tempfile().unwrap().metadata().unwrap().modified().unwrap();
    let written = std::time::SystemTime::now();
    wait_until("new files are younger than these", || file_time() > written);
    let outcome = master_under(&project, setpriv, &[arguments, &["script.txt"]].concat());
    let context = format!("{setpriv} {arguments:?}\n{script}\n{}", outcome.text);
    assert!(matches!(outcome.code, Some(0 | 5)), "{context}");
    let saved = contents_below(project.temporary());
    for (path, content, fate, is_listed) in files {
        if fate == Fate::Untouched {
            assert_eq!(fs::read_to_string(path).unwrap(), content, "{context}");
        } else if fate == Fate::Saved || is_listed || !script.starts_with(BY_REPORTING_NODE) {
            assert!(!path.exists() && saved.contains(&content), "{content}\n{context}");
        }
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
    // `{data}` is a mount. Only an emulated one admits a hard link, and only to an open file.
    let cases = [("ln -L /dev/stdin {data}/f < ada/f", "old"), ("rmdir {data}; ln -s \\\"$PWD\\\"/ada {data}", "new")];
    for (link, left) in cases.into_iter().step_by(one_of(2)) {
        let script = format!(
            "run \"sleep 60\" network=ip\ncluster servers=1\nexec s1 \"sh -c '{link}; sync'\"\nkill s1\nrestart s1\n\
             exec s1 \"sh -c 'echo new > {{data}}/f'\"\ncrash s1\nrestart s1\nexec s1 \"grep -q {left} {{data}}/f\"\n"
        );
        let project = open_project(&[("script.txt", &script), ("ada/f", "old\n")]);
        let outcome = master_under(&project, WITHOUT_NAMESPACES, &["script.txt"]);
        assert!(matches!(outcome.code, Some(0 | 5)), "{outcome:?}");
        assert_eq!(project.read("ada/f"), "new\n");
    }
}
