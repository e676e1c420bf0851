//! Checks the URL and the revision from which the workflow of `master init` installs splitbrain.
//!
//! Deliberately missing: a default URL, because splitbrain has no public address, and contacting the URL.

use splitbrain_core::base::ToolError;

/// The endings by which the workflow recognizes an archive.
const ARCHIVE_ENDINGS: [&str; 2] = [".tar.gz", ".tgz"];
const OTHER_ARCHIVE_ENDINGS: [&str; 7] = [".zip", ".tar", ".gz", ".xz", ".bz2", ".zst", ".crate"];
const ARCHIVE_SCHEMES: [&str; 3] = ["https", "http", "file"];
const GIT_SCHEMES: [&str; 5] = ["https", "http", "ssh", "git", "file"];
/// The punctuation that no URL contains. Without braces, a URL cannot have an expression that GitHub would evaluate.
const FORBIDDEN_IN_URL: &str = "\"<>\\^`{|}";

/// From where a workflow installs splitbrain.
pub struct InstallSource {
    /// The URL of a git repository or of an archive.
    pub url: String,
    /// The revision of a git repository. Empty for an archive, and for the default branch.
    pub revision: String,
}

impl InstallSource {
    /// Checks the options. The revision defaults to the commit of this program, which has written the golden files.
    pub fn new(url: String, revision: Option<String>) -> Result<Self, ToolError> {
        if let Some(problem) = url_problem(&url) {
            return Err(ToolError::usage(format!("--source: {problem}")));
        }
        let revision = match revision {
            Some(_) if is_archive(&url) => {
                return Err(ToolError::usage("--rev needs a git repository, but --source names an archive"));
            }
            Some(revision) if !is_revision(&revision) => {
                let revision = revision.escape_debug();
                return Err(ToolError::usage(format!("--rev: `{revision}` is not a commit, a tag or a branch")));
            }
            Some(revision) => revision,
            None if is_archive(&url) => String::new(),
            None => own_commit().to_owned(),
        };
        Ok(Self { url, revision })
    }

    /// Returns whether the workflow would build whatever the default branch has at the time.
    pub fn is_unpinned(&self) -> bool {
        self.revision.is_empty() && !is_archive(&self.url)
    }

    /// Returns what a runner needs to read the URL, if those of GitHub lack it.
    pub fn requirement(&self) -> Option<&'static str> {
        match self.url.split_once("://") {
            Some(("file", _)) => Some("this path"),
            Some(("ssh", _)) => Some("an SSH key for this host"),
            Some(_) | None => None,
        }
    }
}

/// Returns the commit from which this program was built, or an empty string if the build did not know it.
fn own_commit() -> &'static str {
    env!("SPLITBRAIN_VERSION").split_once(" commit ").map_or("", |(_, commit)| commit)
}

fn is_archive(url: &str) -> bool {
    has_ending(url, &ARCHIVE_ENDINGS)
}

fn has_ending(url: &str, endings: &[&str]) -> bool {
    let path = url.split_once('?').map_or(url, |(path, _)| path);
    endings.iter().any(|ending| path.ends_with(ending))
}

fn is_revision(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "._-+/".contains(c))
}

/// Returns why the workflow cannot use a URL. The text does not repeat the URL, which may have a password.
fn url_problem(url: &str) -> Option<String> {
    if let Some(c) = url.chars().find(|c| !c.is_ascii_graphic() || FORBIDDEN_IN_URL.contains(*c)) {
        return Some(format!("a URL cannot contain {c:?}; remove it, or percent-encode it"));
    }
    let schemes: &[&str] = if is_archive(url) { &ARCHIVE_SCHEMES } else { &GIT_SCHEMES };
    let Some((scheme, rest)) = url.split_once("://").filter(|(scheme, _)| schemes.contains(scheme)) else {
        let expected = format!("expected a URL that starts with one of {}://", schemes.join("://, "));
        let hint = if url.contains('@') { "; write `USER@HOST:PATH` as `ssh://USER@HOST/PATH`" } else { "" };
        return Some(expected + hint);
    };
    let (authority, path) = rest.split_once('/').unwrap_or((rest, ""));
    let has_secret = authority.rsplit_once('@').is_some_and(|(user, _)| scheme != "ssh" || user.contains(':'));
    let problem = if path.is_empty() || authority.is_empty() != (scheme == "file") {
        "the URL is incomplete; expected `SCHEME://HOST/PATH` or `file:///PATH`"
    } else if has_secret {
        "the URL contains credentials, which would be committed with the workflow; remove them"
    } else if url.contains('#') || (url.contains('?') && !is_archive(url)) {
        "the URL must end with its path; name a commit, a tag or a branch with --rev"
    } else if !is_archive(url) && has_ending(url, &OTHER_ARCHIVE_ENDINGS) {
        "an archive must end in .tar.gz or .tgz"
    } else {
        return None;
    };
    Some(problem.to_owned())
}
