//! Tests that the host's entries in a node's private directories have their real types, and that the originals are safe.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use tempfile::TempDir;
use test_needs::needs;

use crate::supervisor::setup::{IDLE_SERVER, sample};
use crate::support::binary::{Run, golden, master_in};
use crate::support::hosts::master_on;
use crate::support::project::{Project, quoted};
use crate::support::sampling::staggered;

/// In the C locale, each process of coreutils saves about 70 syscalls.
const RUN: &str = "run \"sleep 1000\" env=LC_ALL=C";

/// Creates the directory `$1`, the file `$1.file` and the link `$1.link`.
const PREPARE: &str = "mkdir -p $1/a/b/c/d/e $1/empty; echo one > $1/top; echo two > $1/a/b/c/d/e/deep; \
                       ln -s top $1/link; echo three > $1.file; ln -s ${1##*/}.file $1.link";
const DESCRIBE: &str = "find $1* -printf '%p %y %l\\n' | sort; cat $1/top $1/a/b/c/d/e/deep $1.file";

/// Lines of the shell that must print the same in a node as on the host. `$2` is an empty directory.
const READERS: &str = "\
stat -c %F $1 $1.file $1.link; readlink $1 $1.file $1.link; realpath $1/top $1.link
find $1 $1.file -type f | sort
cp -r $1 $2/r; cp -a $1 $2/a; cp -a $1.file $2/f; echo changed | tee $2/r/top $2/a/top $2/f; find $2 -type f | wc -l
tar -cPf $2/t $1 $1.file; tar -tvPf $2/t | cut -c1 | sort | uniq -c
dd iflag=nofollow status=none if=$1.file; dd iflag=nofollow status=none if=$1.link 2> /dev/null || echo refused
rmdir $1 2> /dev/null || unlink $1 2> /dev/null || echo kept
";

/// Lines of the shell that remove files, after which the node and the host differ.
const REMOVERS: [&str; 7] = [
    "rm -rf $1 $1.file $1.link; test ! -e $1; test ! -e $1.file; mkdir $1; echo new > $1/top",
    "rm -rf $1/; test ! -e $1",
    "find $1 -type f | xargs rm; test ! -e $1/top; test $(find $1 -type d | wc -l) = 7",
    "find $1 -depth -print0 | xargs -0 rm -d; test ! -e $1",
    "mv $1 $2/moved; test ! -e $1; echo changed > $2/moved/top",
    "mv $1 $1.renamed; test $(stat -c %F $1.renamed) = directory; rm -r $1.renamed",
    "mkdir $2/${1##*/}; echo changed > $2/${1##*/}/top; tar -cC $2 ${1##*/} | tar -xC ${1%/*}; grep -q changed $1/top",
];

/// Entries in a directory of the host, and a working directory from which they are not shared.
struct Entries {
    directory: TempDir,
    work: Project,
}

impl Entries {
    fn new(parent: &str) -> Self {
        let directory = tempfile::Builder::new().prefix("seed").tempdir_in(parent).unwrap();
        let entries = Self { directory, work: Project::new() };
        entries.on_host(PREPARE);
        entries
    }

    fn on_host(&self, lines: &str) -> String {
        // The lines do not quote their arguments, and TMPDIR may have spaces.
        let empty = Project::new_in("/tmp");
        let mut shell = Command::new("sh");
        let output = shell.args(["-c", lines, "sh"]).args([self.directory.path(), empty.path()]).output().unwrap();
        String::from_utf8(output.stdout).unwrap()
    }

    fn in_node(&self, host: Option<&str>, time: &str, options: &str, lines: &str) -> String {
        String::from_utf8(self.run_in_node(host, time, options, lines).stdout).unwrap()
    }

    fn run_in_node(&self, host: Option<&str>, time: &str, options: &str, lines: &str) -> Output {
        let work = self.work.path();
        fs::write(work.join("lines.sh"), lines).unwrap();
        let script = format!(
            "{RUN} network=ip\ncluster servers=1\nexec s1 \"sh {options} lines.sh {} {{data}}\" within 60s\n",
            self.directory.path().display()
        );
        let mut master = host.map_or_else(|| master_in(work), |host| master_on(host, work));
        let output = Run::begin(master.args(["--time", time]).env("TMPDIR", work), script).end();
        assert!(output.status.success(), "{lines}\n{}", golden(&output));
        output
    }
}

impl Drop for Entries {
    fn drop(&mut self) {
        for extension in ["file", "link"] {
            let _ = fs::remove_file(self.directory.path().with_extension(extension));
        }
    }
}

#[needs(find, cc, tar, ptrace)]
#[test]
fn programs_see_the_real_types() {
    let entries = Entries::new("/tmp");
    let original = entries.on_host(DESCRIBE);
    for host in sample(2, [None, Some("docker")]) {
        assert_eq!(entries.in_node(host, "virtual", "", READERS), entries.on_host(READERS), "{host:?}");
        assert_eq!(entries.on_host(DESCRIBE), original);
    }
}

#[needs(grep, xargs, find, cc, tar, ptrace)]
#[test]
fn a_removed_tree_stays_on_the_host() {
    let entries = Entries::new("/tmp");
    let original = entries.on_host(DESCRIBE);
    for host in sample(2, [None, Some("docker")]) {
        for line in sample(REMOVERS.len(), REMOVERS) {
            entries.in_node(host, "virtual", "-e", line);
            assert_eq!(entries.on_host(DESCRIBE), original, "{host:?}: {line}");
        }
    }
}

#[needs(find, cc, ptrace)]
#[test]
fn a_write_through_a_link_into_a_private_tree_spares_the_original() {
    let entries = Entries::new("/tmp");
    let lines = "find $1 -name deep -delete; ln -s $1/top $2/alias; echo new > $2/alias; test $(cat $1/top) = new";
    for host in sample(2, [Some("docker"), None]) {
        entries.in_node(host, "virtual", "-e", lines);
        assert_eq!(entries.on_host("cat $1/top"), "one\n", "{host:?}");
    }
}

#[needs(find, ptrace)]
#[test]
fn directories_in_shared_memory_are_treated_alike() {
    let entries = Entries::new("/dev/shm");
    let original = entries.on_host(DESCRIBE);
    entries.in_node(None, "virtual", "-e", "cp -r $1 $2/copy; echo changed > $2/copy/top; rm -r $1; test ! -e $1");
    assert_eq!(entries.on_host(DESCRIBE), original);
}

#[needs(sed, ptrace)]
#[test]
fn a_file_that_a_node_has_edited_in_place_survives_a_recursive_removal() {
    let entries = Entries::new("/tmp");
    entries.on_host("rm -r $1/*; echo one > $1/top");
    entries.in_node(None, "virtual", "-e", "sed -i s/one/two/ $1/top; rm -r $1; test ! -e $1");
    assert_eq!(entries.on_host("cat $1/top"), "one\n");
}

const TARGETS: &str = "$2 /tmp /run";
/// Copies `$1` in several ways to the directories that replace `TARGETS`, and writes to each copy.
const COPIERS: &str = "\
IFS= # In real time, `$2` is in TMPDIR, which may have spaces.
for to in TARGETS; do
  cp -r $1 $to/own-r; cp -a $1 $to/own-a
  mkdir $to/own-t; tar -cC ${1%/*} ${1##*/} | tar -xC $to/own-t
  for copy in $to/own-r $to/own-a $to/own-t/${1##*/}; do
    grep -q two $copy/a/b/c/d/e/deep; test $(readlink $copy/link) = top
    echo changed > $copy/top; rm $copy/a/b/c/d/e/deep
  done
done
mkdir /tmp/own-d; cp -r $1 /tmp/own-d; cp -r $1/. /tmp/own-d/${1##*/}
cp -r $2/own-r /tmp/own-c; echo again > /tmp/own-c/top; grep -q changed $2/own-r/top
mv $1 $2/own-m; echo changed > $2/own-m/top
";

#[needs(grep, find, tar, namespaces, tun)]
#[test]
fn in_real_time_a_copied_link_leads_to_a_copy() {
    let entries = Entries::new("/tmp");
    let original = entries.on_host(DESCRIBE);
    let file = "cp -a $1.file /tmp/own-f; echo changed > /tmp/own-f";
    entries.in_node(None, "wall", "-e", &(COPIERS.replace("TARGETS", TARGETS) + file));
    assert_eq!(entries.on_host(DESCRIBE), original);
}

#[needs(namespaces, tun)]
#[test]
fn in_real_time_a_link_that_a_program_asks_for_stays_a_link() {
    let entries = Entries::new("/tmp");
    let lines = "ln -s $1 /tmp/own-1; ln -sr $1 /tmp/own-2; echo 1 > /tmp/own-1/top; echo 2 >> /tmp/own-2/top";
    assert_eq!(entries.in_node(None, "wall", "-e", &format!("{lines}; cat $1/top")), "1\n2\n");
    assert_eq!(entries.on_host("cat $1/top"), "one\n");
}

#[needs(namespaces, tun)]
#[test]
fn in_real_time_a_command_creates_links_while_the_node_is_paused() {
    let directory = Project::new();
    let script = format!("{IDLE_SERVER}pause s1\nexec s1 \"ln -s a {{data}}/b\" within 60s\nresume s1\n");
    let output = Run::begin(master_in(directory.path()).args(["--time", "wall"]), script).end();
    assert!(output.status.success(), "{}", golden(&output));
}

#[needs(grep, find, cc, tar, ptrace)]
#[test]
fn a_copied_link_in_the_copy_of_the_project_leads_to_a_copy() {
    let project = Project::new();
    let in_project = |lines: &str| {
        let mut shell = Command::new("sh");
        shell.args(["-c", lines, "sh", "./.seed"]).current_dir(&project).output().unwrap().stdout
    };
    in_project(PREPARE);
    let targets = Vec::from_iter(sample(3, TARGETS.split(' '))).join(" ");
    project.write("copy.sh", COPIERS.replace("TARGETS", &targets));
    let original = in_project(DESCRIBE);
    let script = format!(
        "{RUN} network=localhost\ncluster servers=1\nexec s1 \"sh -e copy.sh ./.seed {{data}}\"\n\
         exec s1 \"sync\"\ncrash s1\nrestart s1\nexec s1 \"grep -q changed own-r/top\"\n"
    );
    for mut master in sample(2, [master_in(project.path()), master_on("docker", project.path())]) {
        let output = Run::begin(&mut master, script.as_str()).end();
        assert!(output.status.success(), "{}", golden(&output));
        assert_eq!(in_project(DESCRIBE), original);
    }
}

/// Lines of the shell that must succeed, and leave the original of the directory `$1` as it is. `$2` is a free name.
const OPERATIONS: [&str; 7] = [
    "rm -rf $1; test ! -e $1",
    "rm -rf $1/; test ! -e $1",
    "find $1/ -type f -delete; test ! -e $1/top",
    "echo new > $1/own; rm $1/own",
    "mv $1 $1.new; test ! -e $1; echo changed | tee $1.new/top $1.new/.hidden/top; rm -r $1.new/",
    "cp -r $1 $2; test ! -L $2; echo changed | tee $2/top $2/.hidden/top; rm -r $2/",
    "cp -a $1 $2; tar -cPf $2.tar $2; echo changed > $2/top; rm -r $2; tar -xPf $2.tar; grep -q one $2/top",
];

fn shell_in(directory: &Path, lines: &str) -> String {
    let output = Command::new("sh").args(["-ec", lines]).current_dir(directory).output().unwrap();
    assert!(output.status.success(), "{}", golden(&output));
    String::from_utf8(output.stdout).unwrap()
}

/// Applies each operation to a directory of each kind, in one run. A kind is the beginning of a path.
fn assert_originals_survive(host: Option<&str>, time: &str, folder: &str, kinds: &[&str]) {
    let project = Project::new();
    let describe = "find . | sort; cat top .hidden/top";
    let mut script = vec![format!("{RUN} network=ip folder={folder}\ncluster servers=1\n")];
    let mut originals = Vec::new();
    let cases = OPERATIONS.iter().flat_map(|operation| kinds.iter().map(move |kind| (operation, kind)));
    // The samples of two hosts together have every second operation, each with the next kind.
    let step = 2 * kinds.len() + 1;
    let shift = if host.is_some() { step } else { 0 };
    for (number, (operation, kind)) in staggered(cases, 2 * step, shift).into_iter().enumerate() {
        // With an empty `IFS`, the paths in variables need no quotes.
        project.write(format!("{number}.sh"), format!("IFS=\n{operation}"));
        let (parent, prefix) = kind.rsplit_once('/').unwrap();
        // A name that merely ends in "lock" is no lock.
        let original =
            tempfile::Builder::new().prefix(prefix).suffix("block").tempdir_in(project.join(parent)).unwrap();
        shell_in(original.path(), "mkdir -p .hidden/a/b/c/d/e/f; echo one | tee top .hidden/top");
        let name = original.path().file_name().unwrap().display();
        script.push(format!("exec s1 \"sh -e {number}.sh {parent}/{name} {{data}}/own{name}\" within 60s\n"));
        originals.push((shell_in(original.path(), describe), original, operation));
    }
    let mut master = host.map_or_else(|| master_in(project.path()), |host| master_on(host, project.path()));
    let output = Run::begin(master.args(["--time", time]), script.concat()).end();
    assert!(output.status.success(), "{host:?}: {}", golden(&output));
    for (before, original, operation) in originals {
        assert_eq!(shell_in(original.path(), describe), before, "{host:?}, {original:?}: {operation}");
    }
}

#[needs(grep, find, cc, tar, ptrace)]
#[test]
fn no_operation_harms_an_original_in_virtual_time() {
    for host in [None, Some("docker")] {
        assert_originals_survive(host, "virtual", "{copy}", &["/tmp/seed", "/dev/shm/seed", "./.seed", "./seed"]);
    }
}

#[needs(grep, find, tar, namespaces, tun)]
#[test]
fn no_operation_harms_an_original_in_real_time() {
    assert_originals_survive(None, "wall", ".", &["/tmp/seed", "/dev/shm/seed"]);
}

#[needs(grep, ptrace)]
#[test]
fn a_crash_undoes_copies_and_removals_of_shared_entries_but_keeps_output() {
    let project = Project::new();
    project.shell("mkdir -p .seed/a .out; echo one | tee f .seed/a/top; ln -s ../f .seed/relative");
    let script = format!(
        r#"{RUN} network=ip folder={{copy}} share=.out
cluster servers=1
exec s1 "sh -ec 'ln -s \"$0\"/.out logs; echo result > logs/r; cp -r .seed db; sync' {}"
exec s1 "sh -ec 'echo new > db/wal; cp -r db checkpoint; sync .; rm -r .seed/*; test ! -e .seed/a'"
crash s1
restart s1
exec s1 "sh -ec 'test ! -s checkpoint/wal; grep one db/relative; grep one .seed/a/top; rm -r .seed/'"
"#,
        quoted(&project)
    );
    let output = Run::begin(&mut master_in(project.path()), script).end();
    assert!(output.status.success(), "{}", golden(&output));
    assert_eq!(project.shell("cat .out/r .seed/a/top"), "result\none\n");
}

#[needs(xargs, find, cc, ptrace)]
#[test]
fn no_change_reaches_a_shared_entry_after_a_hidden_removal() {
    let project = Project::new();
    project.shell("mkdir -p .db/a .db/b; cd .db; echo one | tee a/old b/1 b/2 b/3 b/4 b/5; ln -s b/5 link");
    let describe = "find .db -printf '%p %m %s\\n' | sort";
    let original = project.shell(describe);
    let script = r#"run "sleep 1000" network=ip folder={copy}
cluster servers=1
exec s1 "sh -ec 'rm .db/a/old; cd .db/b; echo new > new; echo two >> 1; mv 2 ../a; chmod 600 3; echo two >> ../link'"
kill s1
restart s1
exec s1 "sh -ec 'cd .db/b; echo two >> 4; cat new 1 ../a/2 4 5 | xargs; stat -c %a 3'"
"#;
    for mut master in sample(2, [master_in(project.path()), master_on("docker", project.path())]) {
        let output = Run::begin(&mut master, script).end();
        assert_eq!(output.stdout, b"new one two one one two one two\n600\n", "{}", golden(&output));
        assert_eq!(project.shell(describe), original);
    }
}
