//! Reads the subjects, and lists the checks that need one.
//!
//! Each paragraph of a file in `subjects/` is a script, whose last check catches the bug. It has a line `nemesis for 2s`
//! at a place where the correct twin survives any fault that is healed. These comments precede it:
//!
//! | comment | meaning |
//! |---|---|
//! | `# bug: NAME` | a bug of the program in `twin/`, or without `run`, one that `--plant` accepts |
//! | `# shows: TEXT` | what `master show` prints if the planted bug shows |
//! | `# also: verify all` | `verify all` must catch the bug too |
//! | `# also: master check` | the bug is visible in the history alone |

use std::fs;
use std::path::Path;
use std::sync::LazyLock;

use splitbrain_commands::TABLE;

use crate::support::files::files_below;

/// The line that marks the place for faults.
pub const FAULT_PERIOD: &str = "nemesis for 2s";

/// The checks that are neither a command nor one of its forms.
const LASTING_EXPECTATION: &str = "expect ... for";
const EXPECTED_VIOLATION: &str = "! verify";

pub static SUBJECTS: LazyLock<Vec<Subject>> = LazyLock::new(|| {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/trust/sabotage/subjects");
    let files = files_below(&directory).into_iter().map(|file| fs::read_to_string(directory.join(file)).unwrap());
    files.flat_map(|text| text.split("\n\n").flat_map(parse).collect::<Vec<_>>()).collect()
});

/// A bug, and a script that catches it.
#[derive(Clone)]
pub struct Subject {
    /// The check under test, as [`checks_of_product`] names it.
    pub check: String,
    pub bug: String,
    pub program: Program,
    pub lines: Vec<String>,
    /// The index of the check in `lines`.
    pub check_index: usize,
    pub shows_in_history: bool,
}

impl Subject {
    pub fn is_planted(&self) -> bool {
        matches!(self.program, Program::Planted { .. })
    }
}

/// What the servers of a subject run.
#[derive(Clone, PartialEq, Eq)]
pub enum Program {
    Lockstep,
    Maelstrom,
    Console,
    /// Built-in servers. `symptom` is in the diagram of a run in which the bug shows.
    Planted {
        symptom: String,
    },
}

/// Returns every check of the command table, and each of its forms.
pub fn checks_of_product() -> Vec<String> {
    let mut checks = vec![LASTING_EXPECTATION.to_owned(), EXPECTED_VIOLATION.to_owned()];
    for command in TABLE.commands().filter(|command| is_check(command.name)) {
        let forms = forms_of(command.name);
        if forms.is_empty() {
            checks.push(command.name.to_owned());
        }
        for form in forms {
            match (command.name, form) {
                ("verify", "all") => {}
                // `all` omits the first, and no program can violate the second.
                ("verify", "available" | "messages") => checks.push(format!("verify {form}")),
                ("verify", _) => checks.extend([format!("verify {form}"), through_all(&format!("verify {form}"))]),
                ("expect", _) => checks.extend([format!("expect {form}"), format!("expect not {form}")]),
                (name, _) => checks.push(format!("{name} {form}")),
            }
        }
    }
    checks
}

fn is_check(name: &str) -> bool {
    name == "exec" || TABLE.find(name).is_some_and(|command| command.is_check || command.must_succeed)
}

/// Returns the forms of a command that are checks of their own. The metrics of `require` share one comparison.
fn forms_of(name: &str) -> Vec<&'static str> {
    let command = TABLE.find(name).filter(|_| name != "require");
    command.map(|command| command.glossary.iter().map(|(form, _)| *form).collect()).unwrap_or_default()
}

fn through_all(check: &str) -> String {
    format!("{check} through `verify all`")
}

/// Returns the subject of a paragraph, and its copy with `verify all` if it has one.
fn parse(paragraph: &str) -> Vec<Subject> {
    let comment = |prefix: &str| paragraph.lines().find_map(|line| line.strip_prefix(prefix)).map(str::to_owned);
    let lines: Vec<_> = paragraph.lines().filter(|line| !line.starts_with('#')).map(str::to_owned).collect();
    assert!(lines.iter().any(|line| line == FAULT_PERIOD), "no `{FAULT_PERIOD}` in:\n{paragraph}");
    let check_index = lines.iter().rposition(|line| line.split(' ').next().is_some_and(is_check)).expect(paragraph);
    let program = match comment("# shows: ") {
        Some(symptom) => Program::Planted { symptom },
        None if lines[0].contains("./twin console") => Program::Console,
        None if lines[0].contains("./twin maelstrom") => Program::Maelstrom,
        None => Program::Lockstep,
    };
    let subject = Subject {
        check: name_of_check(&lines[check_index]),
        bug: comment("# bug: ").expect(paragraph),
        program,
        lines,
        check_index,
        shows_in_history: comment("# also: master check").is_some(),
    };
    if comment("# also: verify all").is_none() {
        return vec![subject];
    }
    let mut copy = Subject { check: through_all(&subject.check), ..subject.clone() };
    "verify all".clone_into(&mut copy.lines[check_index]);
    vec![subject, copy]
}

/// Returns the command of a line, with the form that has the most keywords in common with it.
fn name_of_check(line: &str) -> String {
    let words: Vec<_> = line.split(' ').collect();
    match words[..] {
        ["expect", .., "for", _] => return LASTING_EXPECTATION.to_owned(),
        ["!", "verify", _] => return EXPECTED_VIOLATION.to_owned(),
        _ => {}
    }
    let command = if words.get(1) == Some(&"not") { words[..2].join(" ") } else { words[0].to_owned() };
    let keywords = |form: &'static str| form.split(' ').filter(|word| word.starts_with(char::is_lowercase));
    let fitting = forms_of(words[0]).into_iter().filter(|form| keywords(form).all(|word| words.contains(&word)));
    // Only a whole store is compared with a text in quotes.
    let has_same_quotes = |form: &str| form.ends_with('"') == line.contains('"');
    match fitting.max_by_key(|form| (keywords(form).count(), has_same_quotes(form))) {
        Some(form) => format!("{command} {form}"),
        None => command,
    }
}
