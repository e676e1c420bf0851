//! Tests that a file in the host's `/tmp` or `/dev/shm` is saved before a node removes or replaces it.

use std::fs::{self, File, Permissions};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;

use test_needs::needs;

use super::setup::{IDLE_SERVER, sample};
use crate::support::binary::{golden, master_in};
use crate::support::files::files_below;
use crate::support::hosts::master_on;
use crate::support::project::Project;
use crate::support::sampling::staggered;

const HOSTS: [Option<&str>; 2] = [None, Some("docker")];

/// Lines of the shell for a prepared directory `$1`, the files that it has afterwards, and those that are saved.
const REMOVALS: [(&str, &str, &str); 14] = [
    ("unlink $1/top", "a/b/deep link", "top"),
    ("rm $1/top", "a/b/deep link", "top"),
    ("cd $1/a; rm ../top b/deep", "link", "a/b/deep top"),
    // `find` and `rm -r` pass a directory fd.
    ("find $1/a -type f -delete", "link top", "a/b/deep"),
    ("rm -r $1/*", "", "a/b/deep link top"),
    ("ln -s $1/a /run/way; rm /run/way/b/deep /run/way", "link top", "a/b/deep"),
    ("mv $1/top $1/a /run; rm -r /run/top /run/a", "link", "a/b/deep top"),
    ("mv $1/a/b/deep $1/top", "link top", "top"),
    ("echo new > /run/new; mv /run/new $1/top", "a/b/deep link top", "top"),
    ("sed -i s/one/new/ $1/top; rm $1/top", "a/b/deep link", "top"),
    ("rm $1/top; echo new > $1/top; rm $1/top", "a/b/deep link", "top"),
    ("echo new > $1/own; rm $1/own", "a/b/deep link top", ""),
    ("mv $1/top $1/renamed", "a/b/deep link renamed", ""),
    ("! rmdir $1/top 2> /dev/null", "a/b/deep link top", ""),
];

/// Runs a script that must pass, and returns all that `master` has printed.
fn run(project: &Project, host: Option<&str>, arguments: &[&str], commands: &str) -> String {
    project.write("script.txt", format!("{IDLE_SERVER}{commands}\n"));
    let mut master = host.map_or_else(|| master_in(project.path()), |host| master_on(host, project.path()));
    master.args(arguments).arg("script.txt").env("TMPDIR", project.temporary());
    let output = master.output().unwrap();
    assert!(output.status.success(), "{host:?}: {}", golden(&output));
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

fn saved_directories(project: &Project) -> Vec<PathBuf> {
    let entries = fs::read_dir(project.temporary()).unwrap().map(|entry| entry.unwrap().path());
    entries.filter(|path| path.to_string_lossy().contains("splitbrain-saved-")).collect()
}

/// Returns the place for the backups of a directory. `printed` must name the only directory of backups.
fn backups_of(project: &Project, original: &Project, printed: &str) -> PathBuf {
    let [saved] = &saved_directories(project)[..] else { panic!("{:?}: {printed}", saved_directories(project)) };
    assert_eq!(printed.matches(&format!("; saved in {}", saved.display())).count(), 1, "{printed}");
    saved.join(original.path().strip_prefix("/").unwrap())
}

fn shell_in(directory: &Path, lines: &str) -> String {
    let output = Command::new("sh").args(["-ec", lines]).current_dir(directory).output().unwrap();
    assert!(output.status.success(), "{}", golden(&output));
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

fn prepared_in(parent: &str) -> Project {
    let directory = Project::new_in(parent);
    directory.write("a/b/deep", "two\n");
    directory.write("top", "one\n");
    fs::set_permissions(directory.join("top"), Permissions::from_mode(0o640)).unwrap();
    symlink("top", directory.join("link")).unwrap();
    directory
}

fn files_in(directory: &Path) -> String {
    if !directory.exists() {
        return String::new();
    }
    let files: Vec<_> = files_below(directory).iter().map(|file| file.display().to_string()).collect();
    files.join(" ")
}

fn describe(directory: &Path, files: &str) -> Vec<String> {
    files.split_whitespace().map(|file| describe_file(&directory.join(file))).collect()
}

/// Returns the target of a link, or the mode, the modification time and the content of a file.
fn describe_file(path: &Path) -> String {
    if let Ok(target) = fs::read_link(path) {
        return target.display().to_string();
    }
    let metadata = path.metadata().unwrap();
    format!("{:o} {:?} {}", metadata.mode(), metadata.modified().unwrap(), fs::read_to_string(path).unwrap())
}

/// `shift` selects the sample of the removals. It must be even, because the note names the first file, in `/tmp`.
fn assert_removals_are_saved(host: Option<&'static str>, first_commands: &str, shift: usize) {
    let project = prepared_in("/tmp");
    let mut commands = vec![first_commands.to_owned()];
    let mut cases = Vec::new();
    let mut saved_files = 0;
    let removals = REMOVALS.into_iter().flat_map(|removal| [("/tmp", removal), ("/dev/shm", removal)]);
    for (number, (parent, (lines, left, saved))) in staggered(removals, 9, shift).into_iter().enumerate() {
        project.write(format!("{number}.sh"), lines);
        let original = prepared_in(parent);
        commands.push(format!("exec s1 \"sh -e {number}.sh {}\"", original.path().display()));
        cases.push((describe(original.path(), saved), original, lines, left, saved));
        saved_files += saved.split_whitespace().count();
    }
    let printed = run(&project, host, &[], &commands.join("\n"));
    let note = format!("note: s1 removed or replaced {saved_files} files of yours, for example `/tmp/");
    assert!(printed.contains(&note), "{printed}");
    for (before, original, lines, left, saved) in cases {
        let case = format!("{host:?}, {original:?}: {lines}");
        let backups = backups_of(&project, &original, &printed);
        assert_eq!(files_in(original.path()), left, "{case}");
        assert_eq!(files_in(&backups), saved, "{case}");
        assert_eq!(describe(&backups, saved), before, "{case}");
    }
}

#[needs(sed, find, cc, ptrace)]
#[test]
fn a_removal_reaches_the_host_after_the_original_is_saved() {
    let restart = "kill s1\nrestart s1";
    let cases = [(None, "", 0), (None, restart, 0), (Some("docker"), "", 6), (Some("docker"), restart, 6)];
    for (host, first_commands, shift) in sample(3, cases) {
        assert_removals_are_saved(host, first_commands, shift);
    }
}

#[needs(cc, ptrace)]
#[test]
fn files_of_nodes_and_of_the_project_and_failed_removals_leave_nothing() {
    for host in sample(2, HOSTS) {
        let project = prepared_in("/tmp");
        let shared = prepared_in("/tmp");
        let path = shared.path().display();
        let commands = format!(
            "joinServer 2\nexec s1 \"touch {path}/1 {path}/2\"\nexec s2 \"rm {path}/1 top\"\nkill s1\nrestart s1\n\
             exec s1 \"rm {path}/2\"\n! exec s1 \"rmdir {path}/top\""
        );
        let printed = run(&project, host, &[], &commands);
        assert_eq!(files_in(shared.path()), "a/b/deep link top");
        assert!(saved_directories(&project).is_empty() && !printed.contains("of yours"), "{printed}");
    }
}

#[needs(ptrace)]
#[test]
#[ignore = "slow"]
fn many_runs_deliver_their_results_and_save_only_the_first_original() {
    for (arguments, pause) in [
        (&["--deny-warnings"][..], "wait 1s"),
        (&["test", "--accept", "--deny-warnings", "--repeat", "3"], "wait 1s"),
        (&["explore", "--seeds", "1..3", "--jobs", "1", "--script"], "nemesis for 5s"),
    ] {
        let project = prepared_in("/tmp");
        let results = prepared_in("/tmp");
        let top = results.path().join("top");
        let commands = format!(
            "joinServer 2\nexec s1 \"sh -c 'rm -f {0}; echo result > {0}'\"\n{pause}\n\
             expect exec s2 \"cat {0}\" == result",
            top.display()
        );
        let printed = run(&project, None, arguments, &commands);
        assert_eq!(fs::read_to_string(top).unwrap(), "result\n");
        assert_eq!(shell_in(&backups_of(&project, &results, &printed), "cat *"), "one", "{arguments:?}");
    }
}

#[needs(cc, ptrace)]
#[test]
fn a_large_file_is_saved_without_copying() {
    for host in sample(2, HOSTS) {
        let project = prepared_in("/tmp");
        let original = prepared_in("/tmp");
        let large = File::create(original.path().join("large")).unwrap();
        large.set_len(100 << 20).unwrap();
        let printed = run(&project, host, &[], &format!("exec s1 \"rm {}/large\"", original.path().display()));
        let backup = backups_of(&project, &original, &printed).join("large");
        assert_eq!(backup.metadata().unwrap().ino(), large.metadata().unwrap().ino());
    }
}

#[needs(cc, ptrace)]
#[test]
fn a_file_that_cannot_be_saved_stays() {
    for host in sample(2, HOSTS) {
        let project = prepared_in("/tmp");
        let original = prepared_in("/tmp");
        let path = original.path().display();
        // A file takes the place of the directory that the backup of `deep` needs.
        let commands = format!(
            "exec s1 \"sh -ec 'rm {path}/link; cd {}/splitbrain-saved-*{path}; touch a'\"\n\
             ! exec s1 \"rm {path}/a/b/deep\"\n! exec s1 \"mv {path}/top {path}/a/b/deep\"",
            project.temporary().display()
        );
        let printed = run(&project, host, &[], &commands);
        assert!(printed.contains("because it could not be saved first"), "{printed}");
        assert_eq!(shell_in(original.path(), "cat top a/b/deep"), "one\ntwo");
    }
}

#[needs(find, cc, ptrace)]
#[test]
fn backups_survive_a_node_that_clears_the_temporary_directory() {
    for host in sample(2, HOSTS) {
        let project = prepared_in("/tmp");
        let original = prepared_in("/tmp");
        fs::write(project.temporary().join("old"), "three\n").unwrap();
        let path = original.path().display();
        let temporary = project.temporary().display();
        let commands = format!("exec s1 \"sh -ec 'rm {path}/top; rm -r {temporary}/old {temporary}/*-saved-*'\"");
        let printed = run(&project, host, &[], &commands);
        let named = printed.lines().filter_map(|line| Some(Path::new(line.split_once("; saved in ")?.1)));
        let [saved] = named.filter(|directory| directory.exists()).collect::<Vec<_>>()[..] else { panic!("{printed}") };
        let contents = shell_in(saved, "find . -type f -exec cat {} + | sort");
        fs::remove_dir_all(saved).unwrap();
        assert_eq!(contents, "one\nthree", "{host:?}");
    }
}
