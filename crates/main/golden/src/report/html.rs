//! Writes the report for browsers: `index.html` for the suite, and a page for each run that did not pass.
//!
//! 1. The index has no script, and equal suites give equal bytes.
//! 2. The details in the index and the pages of runs are bounded. The index says what is left out.
//! 3. Only `index.html` and `failure-NN-NAME.html` are replaced or removed, and only if splitbrain has written them.
//!
//! Deliberately missing: wall times, and the command that shows a kept record. Both are different in each run, and a
//! record does not travel with the directory.

use std::fs;
use std::path::{Path, PathBuf};

use splitbrain_core::base::{Shard, SystemError, ToolError, Verdict, counted};
use splitbrain_diagram::{PAGE_MARK, document, escaped};
use splitbrain_os::whole_file::{expect_writable, may_be_replaced, write_whole};

use crate::case::Case;
use crate::cause::cause;
use crate::difference::{DiffSide, visible};
use crate::directory::{entries, remove};
use crate::evidence::{MAX_PAGE_BYTES, MAX_PAGES, MissingPage, RunPage};
use crate::outcome::{CaseOutcome, NO_TRANSCRIPT, UNANSWERED};
use crate::report::description::{Detail, basis, commands, details, headline, stray_files, totals, warning_list};
use crate::report::folding::FailureGroups;
use crate::report::{Reporter, foreign_file};
use crate::suite::{Summary, UnfinishedCase};

/// The size of the details of all failures in the index, in bytes. Failures beyond it are only listed.
const MAX_DETAIL_BYTES: usize = 2_000_000;
/// How many characters of the name of a case are in the name of its page.
const NAME_LENGTH: usize = 80;

const INDEX: &str = "index.html";
const PAGE_PREFIX: &str = "failure-";
const STYLE: &str = include_str!("index.css");

/// The report for browsers.
#[derive(Default)]
pub struct HtmlReporter {
    directory: ReportDirectory,
    shard: Option<Shard>,
    /// The list items of the cases that passed, that were skipped, and of the others.
    passed: Vec<String>,
    skipped: Vec<String>,
    failed: Vec<String>,
    /// The sections with the details of failures.
    sections: String,
    /// The id of the section of each failure, which equal failures share.
    ids: FailureGroups<String>,
    /// How many failures have no section.
    without_details: usize,
    warnings: Vec<String>,
}

impl HtmlReporter {
    /// Creates a report that is written into `directory`, which is made if it is absent.
    ///
    /// # Errors
    /// An unrelated file has the name of a page, or the directory cannot be written.
    pub fn new(directory: PathBuf, shard: Option<Shard>) -> Result<Self, ToolError> {
        Ok(Self { directory: ReportDirectory::open(directory)?, shard, ..Self::default() })
    }

    fn add_failure(&mut self, outcome: &CaseOutcome) -> Result<(), SystemError> {
        let CaseOutcome { case, status, evidence, .. } = outcome;
        let link = match &evidence.page {
            Some(page) => link_to_run(self.directory.add(case, page)?, evidence.moment.as_deref()),
            None => String::new(),
        };
        let id = format!("failure-{}", self.failed.len() + 1);
        let section = section(outcome, &id, &link);
        let status = status.words();
        let name = escaped(&case.name);
        let name = if let Some(id) = self.ids.join(outcome) {
            format!("{name}, <a href=\"#{id}\">the same failure</a>{link}")
        } else if self.sections.len() + section.len() <= MAX_DETAIL_BYTES {
            self.sections.push_str(&section);
            self.ids.begin(outcome, id.clone());
            format!("<a href=\"#{id}\">{name}</a>")
        } else {
            self.without_details += 1;
            name + &link
        };
        self.failed.push(item("loss", &format!("✗ {status}"), &name));
        Ok(())
    }

    fn body(&self, summary: &Summary, headline: &str) -> String {
        let tone = if summary.verdict() == Verdict::Passed { "good" } else { "loss" };
        let mut body = format!("<main>\n<h1 class=\"{tone}\">{headline}</h1>\n<p>{}</p>\n", totals(summary));
        body.push_str(&format!("<p class=\"faint\">{}</p>\n", escaped(&basis(summary))));
        for omission in self.omissions() {
            body.push_str(&format!("<p class=\"faint\">Omitted: {omission}.</p>\n"));
        }
        // A single failure needs no table of contents.
        if self.failed.len() > 1 || self.without_details > 0 {
            body.push_str(&list(&self.failed));
        }
        body.push_str(&self.sections);
        for (heading, lines) in warning_list(summary, &self.warnings).into_iter().chain(stray_files(summary)) {
            body.push_str(&format!("<section>\n<h2>{heading}</h2>\n{}</section>\n", output(&lines)));
        }
        let without_result = |UnfinishedCase { case, was_running }: &UnfinishedCase| {
            item("faint", if *was_running { "was running" } else { "no result" }, &escaped(&case.name))
        };
        let unfinished: Vec<_> = summary.unfinished.iter().map(without_result).collect();
        for (items, what) in
            [(&unfinished[..], "without a result"), (&self.skipped[..], "skipped"), (&self.passed[..], "passed")]
        {
            if !items.is_empty() {
                let cases = counted(items.len() as u64, "case");
                body.push_str(&format!("<details>\n<summary>{cases} {what}</summary>\n{}</details>\n", list(items)));
            }
        }
        body + "</main>\n"
    }

    /// Returns what is left out, and why.
    fn omissions(&self) -> Vec<String> {
        let mut omissions = Vec::new();
        if self.directory.left_out > 0 {
            let runs = counted(self.directory.left_out as u64, "run");
            let reason = format!("the limit is {MAX_PAGES} reports and {} MB in total", MAX_PAGE_BYTES / 1_000_000);
            omissions.push(format!("the HTML reports of {runs} ({reason})"));
        }
        if self.without_details > 0 {
            let failures = counted(self.without_details as u64, "failure");
            let reason = format!("this report is limited to {} MB of details", MAX_DETAIL_BYTES / 1_000_000);
            omissions.push(format!("the details of {failures} ({reason})"));
        }
        omissions
    }
}

impl Reporter for HtmlReporter {
    fn needs_pages(&self) -> bool {
        true
    }

    /// Removes the earlier report, which could be taken for this one if the runner is killed.
    fn begin(&mut self, _cases: &[Case]) -> Result<(), SystemError> {
        for file in &self.directory.stale {
            remove(file)?;
        }
        Ok(())
    }

    fn outcome(&mut self, outcome: &CaseOutcome) -> Result<(), SystemError> {
        self.warnings.extend(outcome.warnings());
        if let Some(reason) = &outcome.reason {
            self.skipped.push(item(
                "faint",
                &outcome.status.words(),
                &escaped(&format!("{}: {reason}", outcome.case.name)),
            ));
            return Ok(());
        }
        if !outcome.status.is_passed() {
            return self.add_failure(outcome);
        }
        let mut name = outcome.case.name.clone();
        if let Some(unanswered) = outcome.unanswered() {
            name += &format!(" ({UNANSWERED}{unanswered})");
        }
        if let Some(notice) = &outcome.notice {
            name += &format!(" ({notice})");
        }
        if outcome.passed_without_transcript() {
            name += &format!(" ({NO_TRANSCRIPT})");
        }
        self.passed.push(item("good", &format!("✓ {}", outcome.status.words()), &escaped(&name)));
        Ok(())
    }

    fn end(&mut self, summary: &Summary) -> Result<(), SystemError> {
        let headline = headline(summary, self.shard);
        let index = document(&format!("{headline} · master test"), STYLE, &self.body(summary, &headline));
        write_whole(&self.directory.path.join(INDEX), &index)
    }
}

/// Returns the details of a failure. `link` is HTML.
fn section(outcome: &CaseOutcome, id: &str, link: &str) -> String {
    let status = outcome.status.words();
    let script = escaped(&outcome.case.shown());
    let mut html =
        format!("<section id=\"{id}\">\n<h2 class=\"text\"><span class=\"loss\">✗ {status}:</span> {script}</h2>\n");
    let cause = cause(outcome).unwrap_or_default();
    html.push_str(&format!("<p class=\"cause text\">{}</p>\n{link}", escaped(&visible(&cause))));
    for detail in details(outcome) {
        html.push_str(&match detail {
            Detail::Output(lines) => output(&lines),
            Detail::Sentence(sentence) if sentence == visible(&cause) => continue,
            Detail::Sentence(sentence) => format!("<p class=\"text faint\">{}</p>\n", escaped(&sentence)),
            Detail::Difference(rows) => block(rows.iter().map(|(side, text)| row(*side, text))),
        });
    }
    html.push_str("<dl>\n");
    for (label, command) in commands(outcome, &[]) {
        html += &format!("<dt>{label}</dt><dd><code class=\"text\">{}</code></dd>\n", escaped(&command));
    }
    html + "</dl>\n</section>\n"
}

/// Returns the link to the file with the page of a run, or the reason why there is none.
fn link_to_run(page: Result<String, MissingPage>, moment: Option<&str>) -> String {
    let content = match (page, moment) {
        (Ok(file), Some(time)) => {
            format!("<a href=\"{file}#t={time}\">Open the run at its first difference, {time} s</a>")
        }
        (Ok(file), None) => format!("<a href=\"{file}\">Open the run</a>"),
        (Err(missing), _) => {
            format!("<span class=\"faint\">No HTML report: {}.</span>", escaped(&visible(&missing.to_string())))
        }
    };
    format!("<p class=\"text\">{content}</p>\n")
}

fn output(lines: &[String]) -> String {
    block(lines.iter().map(|line| row(DiffSide::Both, line)))
}

fn block(rows: impl Iterator<Item = String>) -> String {
    format!("<pre class=\"text\">{}</pre>\n", rows.collect::<String>())
}

fn row(side: DiffSide, text: &str) -> String {
    let element = match side {
        DiffSide::Both => "span",
        DiffSide::Golden => "del",
        DiffSide::Found => "ins",
        DiffSide::Comment | DiffSide::Remark => "i",
    };
    format!("<{element}>{}\n</{element}>", escaped(text))
}

/// Returns a case as an item of a list. `name` is HTML.
fn item(tone: &str, status: &str, name: &str) -> String {
    format!("<li><span class=\"{tone}\">{status}</span> <div class=\"text\">{name}</div></li>\n")
}

fn list(items: &[String]) -> String {
    format!("<ul>\n{}</ul>\n", items.concat())
}

/// The directory of a report, with the room that is left for pages of runs.
#[derive(Default)]
struct ReportDirectory {
    path: PathBuf,
    /// The files of an earlier report.
    stale: Vec<PathBuf>,
    /// How many runs have asked for a page.
    runs: usize,
    /// The size of the pages that were written, in bytes.
    bytes: usize,
    /// How many pages were not written because of a bound.
    left_out: usize,
}

impl ReportDirectory {
    fn open(path: PathBuf) -> Result<Self, ToolError> {
        fs::create_dir_all(&path)
            .map_err(SystemError::while_trying(|| format!("create the directory {}", path.display())))?;
        let mut stale = entries(&path)?;
        stale.retain(|file| has_name_of_page(file));
        stale.sort();
        // The runner makes neither links nor directories, so these are the user's too.
        let is_own = |file: &Path| file.is_file() && !file.is_symlink() && may_be_replaced(file, PAGE_MARK);
        if let Some(foreign) = stale.iter().find(|file| !is_own(file)) {
            return Err(foreign_file("--html", foreign));
        }
        expect_writable(&path.join(INDEX))?;
        Ok(Self { path, stale, runs: 0, bytes: 0, left_out: 0 })
    }

    /// Writes the page of the next run, if there is room. Returns the name of its file.
    fn add(&mut self, case: &Case, page: &RunPage) -> Result<Result<String, MissingPage>, SystemError> {
        self.runs += 1;
        let missing = match page {
            _ if self.runs > MAX_PAGES => MissingPage::TooMany,
            Ok(page) if self.bytes + page.len() > MAX_PAGE_BYTES => MissingPage::TooLarge,
            Ok(page) => {
                let name = page_name(self.runs, case);
                write_whole(&self.path.join(&name), page)?;
                self.bytes += page.len();
                return Ok(Ok(name));
            }
            Err(missing) => missing.clone(),
        };
        if matches!(missing, MissingPage::TooMany | MissingPage::TooLarge) {
            self.left_out += 1;
        }
        Ok(Err(missing))
    }
}

/// Returns `failure-01-gossip-heal.html`: a name that needs no escape in a link, and that stores of artefacts accept.
fn page_name(number: usize, case: &Case) -> String {
    let words = case.name.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    let mut name = words.collect::<Vec<_>>().join("-");
    name.truncate(NAME_LENGTH);
    format!("{PAGE_PREFIX}{number:02}-{name}.html")
}

fn has_name_of_page(file: &Path) -> bool {
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    let parts = name.strip_prefix(PAGE_PREFIX).and_then(|rest| rest.strip_suffix(".html")?.split_once('-'));
    name == INDEX || parts.is_some_and(|(number, _)| number.len() == 2 && number.parse::<u8>().is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_that_does_not_fit_leaves_its_room_to_later_ones() {
        let temporary = tempfile::tempdir().unwrap();
        let mut directory = ReportDirectory::open(temporary.path().to_owned()).unwrap();
        directory.bytes = MAX_PAGE_BYTES - 10;
        let case = Case::new(Path::new("scripts"), Path::new("snapshots"), Path::new("a/b #1.txt"));
        let added = [6, 5, 4].map(|length| directory.add(&case, &Ok("x".repeat(length))).unwrap());
        let name = |number| Ok(format!("failure-0{number}-a-b-1.html"));
        assert_eq!(added, [name(1), Err(MissingPage::TooLarge), name(3)]);
        assert_eq!((directory.left_out, entries(temporary.path()).unwrap().len()), (1, 2));
    }
}
