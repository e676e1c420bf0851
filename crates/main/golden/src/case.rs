//! A case of a suite: a script under one protocol and with one value for each parameter, and the directory of its golden files.

use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use splitbrain_commands::{Statement, TABLE, check, describes_system, joined_nodes, listed_protocols, own_program};
use splitbrain_core::base::Draw;
use splitbrain_protocols::{PROTOCOLS, Protocol};
use splitbrain_script as script;
use splitbrain_script::{Assignment, CommandInfo, Phase, Source};

use crate::marks::TestMarks;
use crate::recognition::looks_like_script;
use crate::system_file::{BUILT_IN, SystemFile, as_file_name, has_project_system};

/// The default directory of scripts, and the name of the option that changes it.
pub const SCRIPTS: &str = "scripts";
/// The default directory of golden files, and the name of the option that changes it.
pub const SNAPSHOTS: &str = "snapshots";
/// The name of the golden file for the transcript of a script.
pub const TRANSCRIPT: &str = "transcript.txt";
/// The file extensions of scripts.
pub(super) const SCRIPT_EXTENSIONS: [&str; 3] = ["txt", "yaml", "yml"];
/// The file extension of golden files.
pub(super) const GOLDEN_EXTENSION: &str = "txt";

/// A script under one protocol, and the directory of its golden files.
#[derive(Clone, Debug)]
pub struct Case {
    /// The path of the script: `scripts/gossip/heal.txt`.
    pub script: PathBuf,
    /// The name in reports, which is the path below the directory of scripts without its extension: `gossip/heal`. For
    /// a script with several protocols, the protocol follows: `consensus/quorum-loss (multi-paxos)`.
    pub name: String,
    /// The directory of the golden files: `snapshots/gossip/heal`. For a script with several protocols:
    /// `snapshots/consensus/quorum-loss/multi-paxos`.
    pub golden: PathBuf,
    /// The protocol to run it under, if the script is for several.
    pub protocol: Option<&'static Protocol>,
    /// The values of the parameters that list several. In the name and the directory they precede the protocol.
    pub assignments: Vec<Assignment>,
    /// The value of `failover` that a prerequisite has measured. Unlike `assignments`, it does not identify the case.
    pub(super) measured: Option<Assignment>,
    /// The file of `--system`.
    pub(super) system: Option<PathBuf>,
    /// What the first comments of the script state.
    pub(super) marks: TestMarks,
    /// Whether the script is known to be valid, and to run none of the user's programs.
    pub(super) has_only_built_in_nodes: bool,
}

/// The servers that a case tests.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TestedServers {
    /// Those of this system file.
    System(PathBuf),
    /// Those of the script's own `run` line.
    OwnProgram,
    /// Ours.
    BuiltIn,
}

impl Case {
    /// Creates the case of the script `relative`, a path below the directory `scripts`. Its golden files are below
    /// `snapshots`.
    pub(super) fn new(scripts: &Path, snapshots: &Path, relative: &Path) -> Self {
        let stem = relative.with_extension("");
        let name = stem.display().to_string();
        let golden = snapshots.join(stem);
        let script = scripts.join(relative);
        Self {
            marks: TestMarks::of(&script),
            script,
            name,
            golden,
            protocol: None,
            assignments: Vec::new(),
            measured: None,
            system: None,
            has_only_built_in_nodes: false,
        }
    }

    /// Returns the case of the script on the servers of a system file, if there is one.
    pub(super) fn on(self, system: Option<&SystemFile>) -> Self {
        let applies = |system: &&SystemFile| source(&self).is_none_or(|script| system.applies_to(&script));
        let Some(system) = system.filter(applies) else { return self };
        Self { golden: system.golden_directory(&self.golden), system: Some(system.path.clone()), ..self }
    }

    /// Returns the case of the script under `protocol`, which is one of several.
    pub(super) fn under(&self, protocol: &'static Protocol) -> Self {
        let name = format!("{} ({})", self.name, protocol.name);
        Self { name, golden: self.golden.join(protocol.name), protocol: Some(protocol), ..self.clone() }
    }

    /// Returns the case of the script with these values, which are one combination of its matrix.
    fn with(&self, assignments: Vec<Assignment>) -> Self {
        let mut case = Self { assignments, ..self.clone() };
        if !case.assignments.is_empty() {
            case.name += &case.shown_values();
            case.golden.push(directory_name(&case.assignments));
        }
        case
    }

    /// Returns the directories that the case would have with fewer choices of values and protocols.
    pub(super) fn other_directories(&self) -> impl Iterator<Item = &Path> {
        let choices = usize::from(!self.assignments.is_empty()) + usize::from(self.protocol.is_some());
        self.golden.ancestors().skip(1).take(choices)
    }

    /// Returns the values as they follow a name: ` (n=3, loss=5%)`. Empty if there are none.
    pub(super) fn shown_values(&self) -> String {
        let values: Vec<_> = self.assignments.iter().map(Assignment::to_string).collect();
        if values.is_empty() { String::new() } else { format!(" ({})", values.join(", ")) }
    }

    /// Returns what the case runs on.
    pub(super) fn subject(&self) -> TestedServers {
        match &self.system {
            Some(path) => TestedServers::System(path.clone()),
            None if !self.has_only_built_in_nodes && runs_program(self) => TestedServers::OwnProgram,
            None => TestedServers::BuiltIn,
        }
    }

    /// Returns the arguments of `master` that set the parameters and the system.
    pub(super) fn set_options(&self) -> impl Iterator<Item = String> {
        let system = match &self.system {
            Some(path) => Some(format!("--system={}", path.display())),
            None => (has_project_system() && !runs_program(self)).then(|| format!("--system={BUILT_IN}")),
        };
        Assignment::options(&self.assignments).chain(system)
    }

    /// Returns the arguments of `master run` that set the measured parameter.
    pub(super) fn measured_options(&self) -> impl Iterator<Item = String> {
        Assignment::options(self.measured.as_slice())
    }

    /// Returns the path of the script, followed by its values, and by its protocol if the script is for several.
    #[must_use]
    pub fn shown(&self) -> String {
        format!("{}{}", self.script.display(), self.variant())
    }

    /// Returns the end of the name, which tells the case from the others of its script: ` (n=3) (raft)`.
    pub(super) fn variant(&self) -> String {
        let protocol = self.protocol.map(|protocol| format!(" ({})", protocol.name)).unwrap_or_default();
        self.shown_values() + &protocol
    }

    /// Divides the name into the script's directory, which may be empty, and the rest. A `/` in a value divides nothing.
    pub(super) fn directory_and_name(&self) -> (&str, &str) {
        let path = self.name.strip_suffix(&self.variant()).unwrap_or(&self.name);
        match path.rfind('/') {
            Some(slash) => (&path[..slash], &self.name[slash + 1..]),
            None => ("", &self.name),
        }
    }
}

/// Returns the name of the golden directory for these values: `servers=3,loss=5%25`. A name that is too long for a file
/// ends with a hash instead.
fn directory_name(assignments: &[Assignment]) -> String {
    const MAX_NAME_BYTES: usize = 255;
    const KEPT_BYTES: usize = 100;
    let names: Vec<_> = assignments.iter().map(|one| as_file_name(&one.to_string())).collect();
    let name = names.join(",");
    if name.len() <= MAX_NAME_BYTES {
        return name;
    }
    // The name is ASCII, and no short one has a `~`.
    format!("{}~{:016x}", &name[..KEPT_BYTES], Draw::of(0).named(&name).below(u64::MAX))
}

/// Returns whether a path has the extension of a script.
#[must_use]
pub fn is_script(path: &Path) -> bool {
    path.extension().is_some_and(|extension| SCRIPT_EXTENSIONS.iter().any(|one| extension == *one))
}

/// Returns whether `master` runs the file at this path if it is named, although it may be no script: `README.TXT`,
/// `data.json`.
pub(super) fn may_be_script(path: &Path) -> bool {
    if is_script(path) {
        return false;
    }
    let Some(extension) = path.extension() else { return false };
    SCRIPT_EXTENSIONS.iter().chain(&["json"]).any(|known| extension.eq_ignore_ascii_case(known))
}

/// A script with all its cases.
pub(super) struct ScriptCases {
    /// The case of the script without chosen values or protocol.
    pub(super) base: Case,
    /// The canonical paths of the files that it includes.
    pub(super) included: BTreeSet<PathBuf>,
    /// A script without directives is parsed only when these are needed, because it may not be selected.
    combinations: OnceCell<Vec<Combination>>,
}

/// A script with one value for each parameter, and the protocols that it then runs under.
struct Combination {
    base: Case,
    /// The protocols that the script lists, or the default one. Empty if the servers run a user's program. `None` if the
    /// script cannot be read or has errors: it is one case then, whose run reports them.
    protocols: Option<Vec<&'static Protocol>>,
}

impl Combination {
    fn of(base: Case) -> Self {
        let statements = statements(&base);
        Self::new(base, statements.as_deref())
    }

    fn new(mut base: Case, statements: Option<&[Statement]>) -> Self {
        base.has_only_built_in_nodes = statements.is_some_and(|statements| own_program(statements).is_none());
        let protocols = statements.map(|statements| {
            let mut listed = listed_protocols(statements);
            if listed.is_empty() && base.has_only_built_in_nodes {
                listed.extend(PROTOCOLS.first());
            }
            listed
        });
        Self { base, protocols }
    }

    fn cases(&self, wanted: Option<&Protocol>) -> Vec<Case> {
        let is_wanted = |protocol: &&Protocol| wanted.is_none_or(|wanted| wanted.name == protocol.name);
        let Some(protocols) = &self.protocols else { return vec![self.base.clone()] };
        match protocols.as_slice() {
            // A user's program has no protocol, so `--protocol` never selects it.
            [] if wanted.is_none() => vec![self.base.clone()],
            // A single protocol is no part of the case's name or directory.
            [only] if is_wanted(only) => vec![self.base.clone()],
            [] | [_] => Vec::new(),
            several => several.iter().copied().filter(is_wanted).map(|protocol| self.base.under(protocol)).collect(),
        }
    }
}

impl ScriptCases {
    /// Reads the script of a case, to find its matrix, protocols and included files.
    pub(super) fn of(base: Case) -> Self {
        let mut combinations = Vec::new();
        let included = source(&base).and_then(|source| {
            script::expand_each(&TABLE, &source, |values, statements| {
                combinations.push(Combination::new(base.with(values), statements));
            })
        });
        let combinations = if combinations.is_empty() { OnceCell::new() } else { OnceCell::from(combinations) };
        Self { base, included: included.unwrap_or_default(), combinations }
    }

    fn combinations(&self) -> &[Combination] {
        self.combinations.get_or_init(|| vec![Combination::of(self.base.clone())])
    }

    /// Returns whether the script's golden directory is one of `directories`, contains one, or lies in one.
    pub(super) fn overlaps(&self, directories: &BTreeSet<&Path>) -> bool {
        let golden = self.base.golden.as_path();
        // Paths are ordered by their components, so those in a directory follow it directly.
        let contains_one = directories.range::<&Path, _>(golden..).next().is_some_and(|next| next.starts_with(golden));
        contains_one || golden.ancestors().any(|ancestor| directories.contains(ancestor))
    }

    /// Returns all cases of the script, or only those of the protocol `wanted`. A combination with errors is one case,
    /// whichever protocol is wanted.
    pub(super) fn cases(&self, wanted: Option<&Protocol>) -> Vec<Case> {
        self.combinations().iter().flat_map(|combination| combination.cases(wanted)).collect()
    }

    /// Returns whether the script can be parsed.
    pub(super) fn is_valid(&self) -> bool {
        self.combinations().iter().all(|combination| combination.protocols.is_some())
    }

    /// Returns whether the file is meant as a script: it has valid commands or golden files, or it looks like one. The
    /// last keeps a new test with a typo from being taken for another kind of file.
    pub(super) fn is_meant_as_script(&self) -> bool {
        (self.is_valid() && has_command(&self.base, |_| true))
            || self.has_golden()
            || source(&self.base).is_some_and(|source| looks_like_script(source.text()))
    }

    /// Returns whether the file only describes a system, so that it is meant for `--system`.
    pub(super) fn is_system_file(&self) -> bool {
        let describes = |it: &Statement| it.command.describes_system || it.command.phase == Phase::Setting;
        let is_system = |all: Vec<Statement>| own_program(&all).is_some() && all.iter().all(describes);
        // Most scripts have no `run`, and are spared the parser.
        let mentions_run = source(&self.base).is_some_and(|source| source.text().contains("run"));
        mentions_run
            && statements(&Case { system: None, ..self.base.clone() }).is_some_and(is_system)
            && !self.has_golden()
    }

    /// Returns whether a transcript was accepted for one of the script's cases.
    pub(super) fn has_golden(&self) -> bool {
        self.goldens().iter().any(|golden| golden.join(TRANSCRIPT).is_file())
    }

    /// Returns whether the script is a test even if another one includes it. That one may be skipped or not selected, or
    /// may run it with other settings.
    pub(super) fn is_complete_test(&self) -> bool {
        let is_complete = |case: &Case| {
            let can_run = |all: Vec<Statement>| !joined_nodes(&all).is_empty() && check(&all, case.protocol).is_empty();
            statements(case).is_some_and(can_run) && has_checks(case)
        };
        self.has_golden() || self.cases(None).iter().any(is_complete)
    }

    /// Returns the directories of the script's golden files. For a script with errors these are all directories that it
    /// could have, so that a typo in it does not make its golden files look unused.
    pub(super) fn goldens(&self) -> Vec<PathBuf> {
        let mut goldens: Vec<_> = self.cases(None).into_iter().map(|case| case.golden).collect();
        if !self.is_valid() {
            // The directory need not exist. If it is unreadable, the search for unused golden files reports that.
            let entries = fs::read_dir(&self.base.golden).into_iter().flatten().flatten();
            let mut directories: Vec<_> = entries.map(|entry| entry.path()).collect();
            // The directory of a combination has a name such as `servers=3`.
            directories.retain(|path| path.file_name().is_some_and(|name| name.as_encoded_bytes().contains(&b'=')));
            for directory in directories.into_iter().chain([self.base.golden.clone()]) {
                goldens.extend(PROTOCOLS.iter().map(|protocol| directory.join(protocol.name)));
                goldens.push(directory);
            }
        }
        goldens
    }
}

/// Returns whether a script has expectations, or takes snapshots.
pub(super) fn has_checks(case: &Case) -> bool {
    has_command(case, |command| command.is_check)
}

/// Returns whether a run that reaches the end of the script may still fail without a golden file.
pub(super) fn can_fail(case: &Case) -> bool {
    has_command(case, |command| command.is_check || command.must_succeed)
}

/// Returns whether a script runs a user's program, which fails the run if it does not start or if it exits.
pub(super) fn runs_program(case: &Case) -> bool {
    statements(case).is_some_and(|statements| own_program(&statements).is_some())
}

/// Returns whether a case has a system file, although its script has a `run` line of its own.
pub(super) fn conflicts_with_system(case: &Case) -> bool {
    case.system.is_some() && runs_program(&Case { system: None, ..case.clone() })
}

/// Returns whether a case has a system file or `console` lines.
pub(super) fn has_system(case: &Case) -> bool {
    statements(case).is_some_and(|statements| describes_system(&statements))
}

/// Returns whether servers of a script communicate over TCP or UDP.
pub(super) fn has_network(case: &Case) -> bool {
    statements(case).is_some_and(|statements| {
        statements.iter().any(|one| one.action.node_spec().is_some_and(|spec| spec.network.is_some()))
    })
}

/// Returns whether the script of a case runs a test that orders its own faults.
pub(super) fn has_drive(case: &Case) -> bool {
    statements(case).is_some_and(|statements| statements.iter().any(|it| it.action.facts().takes_orders))
}

fn has_command(case: &Case, is_sought: impl Fn(&CommandInfo) -> bool) -> bool {
    let holds = |statement: &Statement| statement.and_nested().any(|statement| is_sought(statement.command));
    statements(case).is_some_and(|statements| statements.iter().any(holds))
}

/// Returns the statements of a script, or `None` if it cannot be read or has an error.
pub(super) fn statements(case: &Case) -> Option<Vec<Statement>> {
    Some(script::parse(&TABLE, &source(case)?).ok()?.statements)
}

/// Reads a script with the values of its case. An error is left for the run to report.
pub(super) fn source(case: &Case) -> Option<Source> {
    let mut source = Source::from_file(&case.script).ok()?;
    source.assignments.clone_from(&case.assignments);
    source.system.clone_from(&case.system);
    Some(source)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the names of the protocols that a script is for, or `None` if it has an error.
    fn names(text: &str) -> Option<Vec<&'static str>> {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("a.txt");
        fs::write(&path, text).unwrap();
        let protocols =
            Combination::of(Case::new(directory.path(), Path::new("snapshots"), Path::new("a.txt"))).protocols;
        protocols.map(|protocols| protocols.iter().map(|protocol| protocol.name).collect())
    }

    #[test]
    fn only_nested_golden_directories_overlap() {
        let root = tempfile::tempdir().unwrap();
        let script = ScriptCases::of(Case::new(root.path(), Path::new("snapshots"), Path::new("a/b.txt")));
        let overlaps = |directory| script.overlaps(&[directory, "snapshots/a/b-c"].map(Path::new).into());
        assert!(overlaps("snapshots/a"));
        assert!(overlaps("snapshots/a/b"));
        assert!(overlaps("snapshots/a/b/n=3/raft"));
        assert!(!overlaps("snapshots/a/a"));
        assert!(!overlaps("snapshots/a/bb"));
    }

    #[test]
    fn protocols_are_read_from_the_script() {
        let one = |name| Some(vec![name]);
        assert_eq!(names("joinServer 0\n"), one(PROTOCOLS[0].name));
        assert_eq!(names("protocol multi-paxos\n"), one("multi-paxos"));
        assert_eq!(names("steps: [protocol: [multi-paxos, gossip]]\n"), Some(vec!["multi-paxos", "gossip"]));
        assert_eq!(names("cluster servers=1 protocol=gossip,multi-paxos\n"), Some(vec!["gossip", "multi-paxos"]));
        assert_eq!(names("run \"a\"\njoinServer 0\n"), Some(vec![]));
        assert_eq!(names("protocol multi-paxos gossip\nheel\n"), None);
    }
}
