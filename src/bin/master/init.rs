//! `master init`: writes a first test with its golden files, and a workflow for GitHub Actions.
//!
//! No existing file is changed. The golden files are embedded, so nothing runs.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::Path;

use splitbrain_core::base::{SystemError, ToolError, Verdict};
use splitbrain_host::whole_file::make_folder_of;

use crate::common::{print, print_for_reader};
use crate::manual;

const SCRIPT: &str = "failover.yaml";
const WORKFLOW: &str = ".github/workflows/splitbrain.yml";

const NEXT_STEPS: &str = "
Run the tests with `master test`, and review changes with `master test --review`.
The workflow needs the variable SPLITBRAIN_ARCHIVE: see `master help manual ci`.
";

/// Writes the files that are missing in `directory`, or else in the working directory.
pub fn init(directory: Option<&Path>) -> Result<Verdict, ToolError> {
    let root = directory.unwrap_or(Path::new(""));
    let script = root.join(splitbrain_golden::SCRIPTS).join(SCRIPT);
    let golden = root.join(splitbrain_golden::SNAPSHOTS).join(SCRIPT).with_extension("");
    // A script and its golden files belong together, and scripts that differ only in their extension would share them.
    let scripts = ["yaml", "yml", "txt", "json"].map(|extension| script.with_extension(extension));
    if let Some(existing) = scripts.iter().chain([&golden]).find(|path| exists(path)) {
        keep(existing)?;
    } else {
        create(&script, include_str!("init/failover.yaml"))?;
        create(&golden.join(splitbrain_golden::TRANSCRIPT), include_str!("init/transcript.txt"))?;
        create(&golden.join("split.txt"), include_str!("init/split.txt"))?;
    }
    let workflow = root.join(WORKFLOW);
    if exists(&workflow) {
        keep(&workflow)?;
    } else {
        create(&workflow, workflow_in(&manual::page("ci")?).expect("the guide has a workflow"))?;
    }
    print(NEXT_STEPS)
}

/// Returns the workflow that the guide shows, so that there is only one to maintain.
fn workflow_in(guide: &str) -> Option<&str> {
    guide.split("```").filter_map(|block| block.strip_prefix("yaml\n")).find(|block| block.contains("runs-on:"))
}

/// Returns whether a name is taken, if only by a dangling link.
fn exists(path: &Path) -> bool {
    fs::symlink_metadata(path).is_ok()
}

fn keep(path: &Path) -> Result<(), ToolError> {
    print_for_reader(format!("kept    {}, which already exists\n", path.display()))
}

fn create(path: &Path, text: &str) -> Result<(), ToolError> {
    make_folder_of(path)?;
    let written = File::create_new(path).and_then(|mut file| file.write_all(text.as_bytes()));
    written.map_err(SystemError::while_trying(|| format!("write {}", path.display())))?;
    print_for_reader(format!("created {}\n", path.display()))
}
