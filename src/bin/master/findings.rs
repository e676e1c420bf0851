//! Prints the findings of `master explore`, and saves them as scripts.

use std::fmt::Display;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use splitbrain_checker::consistency::SHOW_ANY_SCRIPT;
use splitbrain_core::base::{ShellCommand, SystemError, Verdict, shell_word};
use splitbrain_explore::{ReportedSchedule, SearchReport, ServersUnderTest};

use crate::arguments::{ReportFormat, WarningOptions};
use crate::common::{Failure, conclude, print, prose};

/// Prints the result of a search.
pub fn print_report(report: &SearchReport, format: ReportFormat) -> Result<Verdict, Failure> {
    match format {
        ReportFormat::Human => print(text_of(report)),
        ReportFormat::Json => print(serde_json::to_string(report).expect("texts and numbers") + "\n"),
    }
}

/// Returns the final verdict of a search.
pub fn verdict_of(report: &SearchReport, options: WarningOptions) -> Verdict {
    conclude(report.verdict(), report.gaps.iter().map(|it| &it.gap), options)
}

fn text_of(report: &SearchReport) -> String {
    // Merged results have no command line but the one in the report.
    let plant = report.search.strip_prefix("master explore --plant ").and_then(|rest| rest.split(' ').next());
    let text_of_flaw = |found: &ReportedSchedule| text_of_finding(&format!("seed {}: ", found.seed), found, plant);
    let mut text: String = report.found.iter().map(text_of_flaw).collect();
    if !report.found_later.is_empty() {
        text.push_str("Shards that kept searching found more failures:\n\n");
        text.extend(report.found_later.iter().map(text_of_flaw));
    }
    let SearchReport { schedules, states, .. } = report;
    let is_early = *schedules < report.seeds() && report.found.len() < report.findings;
    let of_all = if is_early { format!(" of {}", report.seeds()) } else { String::new() };
    text.extend(report.early_shards().map(|shard| shard + "\n"));
    let found = report.found.len() + report.found_later.len();
    text.extend(report.tried.iter().filter(|_| *schedules > 0).map(|tally| format!("{tally}\n")));
    for gap in &report.gaps {
        text += &prose(&format!("{gap}\n"));
    }
    if let Some(reason) = report.undecided {
        text += &prose(&format!("undecided: {reason}\n"));
    }
    text + &format!("schedules: {schedules}{of_all}, found: {found}, states: {states}\ndigest: {}\n", report.digest())
}

/// Returns what is wrong behind `label`, the script that shows it, and the commands that repeat it. `plant` is the name of
/// the planted bug, if there is one.
pub fn text_of_finding(label: &str, found: &ReportedSchedule, plant: Option<&str>) -> String {
    let ReportedSchedule { text, script, repeated, saved, .. } = found;
    let repeated =
        repeated.map(|count| format!("The script failed in {count}; results vary because it runs in real time.\n"));
    let repeated = repeated.unwrap_or_default();
    let kills_program = script.contains("\nrun ") && script.contains("\nkill ");
    let hint = if kills_program {
        "The script kills servers. If the program does not persist its state, use `--faults network`.\n"
    } else {
        ""
    };
    let body = |text: &str| {
        format!("{}\n\n{script}\n{}", prose(&format!("{label}{text}")), prose(&format!("{repeated}{hint}")))
    };
    let Some(path) = saved else { return body(text) };
    let show = ShellCommand::new("master show").optional("--plant", plant).path(path);
    // `master` runs the correct servers, which pass the script of a planted bug.
    let repeat = plant.is_none().then(|| format!("repeat: {}\n", ShellCommand::new("master -v").script(path)));
    // The evidence of an impossible answer names the command that shows what led to it.
    let text = text.replace(&format!("{SHOW_ANY_SCRIPT} --why "), &format!("{show} --why "));
    format!("{}saved: {}\n{}show: {show}\n\n", body(&text), shell_word(path), repeat.unwrap_or_default())
}

/// Returns the name of the file for a finding in included servers. `origin` is the seed, or another word for the search.
pub fn file_name(servers: ServersUnderTest, found: &ReportedSchedule, origin: impl Display) -> String {
    match servers.bug {
        // Without the bug the script passes, so it gets an ending that `master test` does not look for.
        Some(bug) => format!("{}-{origin}.planted", bug.name),
        None => format!("{}-{}-{origin}.txt", servers.protocol.name, file_word(&found.kind)),
    }
}

/// Returns the first words of a text in a form that is safe for a file name.
fn file_word(text: &str) -> String {
    let words = text.split(|letter: char| !letter.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    words.take(8).collect::<Vec<_>>().join("-").to_lowercase()
}

/// Returns a mistake if the folder for found scripts is a file.
pub fn check_out(folder: &Path) -> Result<(), Failure> {
    if folder.is_dir() || !folder.exists() {
        return Ok(());
    }
    let text = format!("error: `{}` is a file, but --out needs a directory for the failing scripts", folder.display());
    Err(Failure::Mistake(text))
}

/// Saves a script that fails, and returns its path. The first line describes the failure, and how often it occurs if
/// not always.
pub fn save_found(folder: &Path, name: &Path, found: &ReportedSchedule) -> Result<PathBuf, Failure> {
    let ReportedSchedule { text: flaw, repeated, script, .. } = found;
    let repeated = repeated.map(|count| format!(" Fails in {count}.")).unwrap_or_default();
    let is_planted = name.extension().is_some_and(|ending| ending == "planted");
    let repeated =
        if is_planted { repeated + " Fails only with the planted bug: see `master show --plant`." } else { repeated };
    save_new(folder, name, &format!("# {}.{repeated}\n{script}", summary_of(flaw)))
}

/// Returns the text of a flaw in one line, without its evidence.
pub fn summary_of(flaw: &str) -> String {
    // A text such as `broadcast is not valid:` has its reason in the second line.
    let is_long = flaw.lines().next().is_some_and(|first| first.ends_with(':'));
    let claim: Vec<_> = flaw.lines().take(if is_long { 2 } else { 1 }).map(str::trim).collect();
    claim.join(" ").trim_end_matches(['.', ':']).to_owned()
}

/// Writes a text to a new file in a folder, and returns its path. If a file with the same text exists, that one is
/// used.
pub fn save_new(folder: &Path, name: &Path, text: &str) -> Result<PathBuf, Failure> {
    let (stem, ending) =
        (name.file_stem().unwrap_or_default().display(), name.extension().unwrap_or_default().display());
    let path_of = |number: u32| match number {
        1 => folder.join(name),
        _ => folder.join(format!("{stem}-{number}.{ending}")),
    };
    fs::create_dir_all(folder).map_err(SystemError::while_trying(|| format!("create {}", folder.display())))?;
    for number in 1.. {
        let path = path_of(number);
        let created = File::create_new(&path).and_then(|mut file| file.write_all(text.as_bytes()));
        match created {
            Ok(()) => return Ok(path),
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                // An earlier search may have saved the same script.
                if fs::read(&path).is_ok_and(|there| there == text.as_bytes()) {
                    return Ok(path);
                }
            }
            Err(error) => return Err(SystemError::while_trying(|| format!("write {}", path.display()))(error).into()),
        }
    }
    unreachable!("there are more numbers than files")
}
