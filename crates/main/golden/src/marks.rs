//! Reads the comments that tell `master test` how to run and judge a script. They stand before its first command.
//!
//! | comment | meaning |
//! |---|---|
//! | `# master test: scenario` | It needs no golden files, and is skipped if the system lacks a part that it uses. |
//! | `# master test: prerequisite` | It needs no golden files, and the scripts beside and below it run only if it passes. |
//! | `# master test: optional [CODES]` | It is a scenario that a correct store may fail. |
//! | `# master test: search N [OPTIONS]` | It is a scenario that `master explore` runs, with N schedules. |
//! | `# master test: known failure REASON` | Its failure does not fail the suite. |

use std::path::Path;

use splitbrain_core::finding::{Code, FindingClass};
use splitbrain_script::Source;

use crate::difference::visible;

const PREFIX: &str = "master test: ";
/// The most schedules that a comment may ask for.
const MAX_SCHEDULES: u64 = 1_000_000;
/// The options of `master explore` that `master test` sets itself.
const RESERVED_OPTIONS: [&str; 6] = ["--script", "--system", "--seeds", "--jobs", "--format", "--out"];

/// The kind of a script that needs no golden files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScenarioKind {
    /// It is skipped if the system lacks a part that it uses.
    Ordinary,
    /// Other scripts run only if it passes.
    Prerequisite,
    /// It is skipped like an ordinary one, and has faults only in a search.
    Search,
}

/// What the comments of a script state.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct TestMarks {
    /// `None` if the script is an ordinary golden test.
    pub scenario: Option<ScenarioKind>,
    /// If the scenario is optional, the violations that a correct store may show in it.
    pub optional: Option<Vec<Code>>,
    pub search: Option<SearchMark>,
    /// The reason why the script is known to fail.
    pub known_failure: Option<String>,
    /// What is wrong with one of the comments.
    pub error: Option<String>,
    /// What is wrong with a comment that looks like a mark, but is none.
    pub warning: Option<String>,
}

/// The search that a script asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct SearchMark {
    pub schedules: u64,
    /// Further arguments of `master explore`.
    pub options: Vec<String>,
}

impl TestMarks {
    /// Reads a script. One that cannot be read has no marks, so that its run reports the error.
    pub fn of(script: &Path) -> Self {
        Source::from_file(script).map(|source| Self::in_source(&source)).unwrap_or_default()
    }

    fn in_source(source: &Source) -> Self {
        let mut marks = Self::default();
        let mut is_before_commands = true;
        for line in source.lines().map(|line| line.text.trim()) {
            let Some(comment) = comment_in(line) else {
                is_before_commands &= line.is_empty() || line == "---";
                continue;
            };
            match comment.strip_prefix(PREFIX) {
                // `skipping.rs` reads this one, and reports its variants.
                _ if comment.to_lowercase().starts_with("master test: skip") => {}
                Some(text) if is_before_commands => {
                    if let Err(error) = marks.add(text) {
                        marks.error = Some(visible(&format!("`# {comment}`: {error}")));
                    }
                }
                _ if comment.to_lowercase().starts_with(PREFIX.trim_end()) => {
                    let remedy = format!("write `# {PREFIX}…` before the first command");
                    marks.warning = Some(visible(&format!("`# {comment}` has no effect; {remedy}")));
                }
                _ => {}
            }
        }
        if marks.search.is_some() && marks.optional.as_ref().is_some_and(|codes| !codes.is_empty()) {
            marks.error = Some("an optional search takes no codes, because it runs only if it is required".to_owned());
        }
        marks
    }

    fn add(&mut self, text: &str) -> Result<(), String> {
        let (word, rest) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
        match (word, rest.trim()) {
            ("scenario", "") => _ = self.scenario.get_or_insert(ScenarioKind::Ordinary),
            ("prerequisite", "") => self.scenario = Some(ScenarioKind::Prerequisite),
            ("optional", codes) => {
                self.scenario.get_or_insert(ScenarioKind::Ordinary);
                self.optional = Some(codes.split_whitespace().map(failure_code).collect::<Result<_, _>>()?);
            }
            ("search", arguments) => {
                self.scenario = Some(ScenarioKind::Search);
                self.search = Some(SearchMark::parse(arguments)?);
            }
            ("known", rest) if rest.split([' ', ':']).next() == Some("failure") => {
                let reason = rest.trim_start_matches("failure").trim_start_matches(':').trim();
                if reason.is_empty() {
                    return Err("expected `known failure REASON`".to_owned());
                }
                self.known_failure = Some(visible(reason));
            }
            _ => {
                let known = "scenario, prerequisite, optional, search, known failure or skip";
                self.warning = Some(visible(&format!("`# {PREFIX}{text}` has no effect; expected {known}")));
            }
        }
        Ok(())
    }
}

impl SearchMark {
    fn parse(arguments: &str) -> Result<Self, String> {
        let mut words = shlex::split(arguments).ok_or("a quote is not closed")?.into_iter();
        let count = words.next().and_then(|word| word.parse().ok());
        let Some(schedules @ 1..=MAX_SCHEDULES) = count else {
            return Err(format!("expected a number of schedules from 1 to {MAX_SCHEDULES}, as in `search 40`"));
        };
        let options: Vec<_> = words.collect();
        let mut names = options.iter().filter_map(|option| option.split('=').next());
        match names.find(|name| RESERVED_OPTIONS.contains(name)) {
            Some(name) => Err(format!("`master test` sets {name} itself")),
            None => Ok(Self { schedules, options }),
        }
    }
}

fn failure_code(name: &str) -> Result<Code, String> {
    let code = Code::named(name).filter(|code| code.info().class == FindingClass::Failure);
    code.ok_or_else(|| format!("`{name}` is no code of a failure; see `master help manual findings`"))
}

impl ScenarioKind {
    /// Returns the kind that a comment before the first command states. A script that cannot be read has none.
    #[must_use]
    pub fn of(script: &Path) -> Option<Self> {
        TestMarks::of(script).scenario
    }
}

/// Returns whether a script is a scenario of any kind.
#[must_use]
pub fn is_scenario(script: &Path) -> bool {
    ScenarioKind::of(script).is_some()
}

/// Returns the text of a line that is a comment.
pub(super) fn comment_in(line: &str) -> Option<&str> {
    line.strip_prefix('#').or_else(|| line.strip_prefix("//")).map(str::trim)
}
