//! Names and writes the files of failing scripts. No existing file is replaced.

use std::fmt::Display;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use splitbrain_core::base::SystemError;

use crate::run::ServersUnderTest;
use crate::search::report::ReportedSchedule;

impl ReportedSchedule {
    /// Saves the script, and notes its path. The first line describes the failure, and how often it occurs if not always.
    pub fn save(&mut self, directory: &Path, name: &Path) -> Result<(), SystemError> {
        let repeated = self.repeated.map(|count| format!(" Fails in {count}.")).unwrap_or_default();
        let planted =
            if self.plant.is_some() { " Fails only with the planted bug: see `master show --plant`." } else { "" };
        let text = format!("# {}.{repeated}{planted}\n{}", summary_of(&self.text), self.script);
        self.saved = Some(save_new(directory, name, &text)?);
        Ok(())
    }
}

/// Returns the name of the file for a finding in built-in servers. `origin` is the seed, or another word for the search.
pub fn file_name(servers: ServersUnderTest, kind: &str, origin: impl Display) -> String {
    match servers.bug {
        // Without the bug the script passes, so it gets an extension that `master test` does not look for.
        Some(bug) => format!("{}-{origin}.planted", bug.name),
        None => format!("{}-{}-{origin}.txt", servers.protocol.name, file_word(kind)),
    }
}

/// Returns the first words of a text in a form that is safe for a file name.
fn file_word(text: &str) -> String {
    let words = text.split(|character: char| !character.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    words.take(8).collect::<Vec<_>>().join("-").to_lowercase()
}

/// Returns the text of a failure in one line, without its evidence.
pub fn summary_of(failure: &str) -> String {
    // A text such as `broadcast is not valid:` has its reason in the second line.
    let is_long = failure.lines().next().is_some_and(|first| first.ends_with(':'));
    let claim: Vec<_> = failure.lines().take(if is_long { 2 } else { 1 }).map(str::trim).collect();
    claim.join(" ").trim_end_matches(['.', ':']).to_owned()
}

/// Writes a text to a new file in a directory, and returns its path. If a file with the same text exists, that one is
/// used.
fn save_new(directory: &Path, name: &Path, text: &str) -> Result<PathBuf, SystemError> {
    let (stem, extension) =
        (name.file_stem().unwrap_or_default().display(), name.extension().unwrap_or_default().display());
    fs::create_dir_all(directory).map_err(SystemError::while_trying(|| format!("create {}", directory.display())))?;
    for number in 1.. {
        let path =
            directory.join(if number == 1 { name.to_owned() } else { format!("{stem}-{number}.{extension}").into() });
        let created = File::create_new(&path).and_then(|mut file| file.write_all(text.as_bytes()));
        match created {
            Ok(()) => return Ok(path),
            Err(source) if source.kind() != io::ErrorKind::AlreadyExists => {
                return Err(SystemError { attempt: format!("write {}", path.display()), source });
            }
            // An earlier search may have saved the same script.
            Err(_) if fs::read(&path).is_ok_and(|there| there == text.as_bytes()) => return Ok(path),
            Err(_) => {}
        }
    }
    unreachable!("there are more numbers than files")
}
