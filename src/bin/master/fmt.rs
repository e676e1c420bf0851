//! `master fmt`: writes a script in its canonical form, in lines or in YAML.

use std::path::Path;

use rustix::fs::{fstat, stat};
use splitbrain_core::base::{ShellCommand, ToolError, Verdict};
use splitbrain_host::whole_file::write_whole;
use splitbrain_script as script;
use splitbrain_sim::experiment::parse_checked;

use crate::arguments::FormatArguments;
use crate::common::{Extent, is_standard_input, print, read_source, tell};

/// Writes a script on standard output, or in place.
pub fn fmt(arguments: &FormatArguments) -> Result<Verdict, ToolError> {
    let path = arguments.script.as_deref().filter(|path| !is_standard_input(Some(path)));
    let (source, bytes) = read_source(path, arguments.format, Extent::Whole)?;
    // `master fmt FILE > FILE`: the shell has truncated the script before this program started.
    if let Some(path) = path.filter(|path| bytes.is_empty() && is_standard_output(path)) {
        let (write, path) = (ShellCommand::new("master fmt --write").path(path), path.display());
        return Err(ToolError::usage(format!(
            "{path} is empty: the shell's output redirection truncated it; use `{write}` to format a file in \
             place"
        )));
    }
    let script = parse_checked(&source, |_| Vec::new())?;
    for gap in script.warnings.gaps() {
        tell(gap.in_script(&script.source_name));
    }
    let text = script::print(&script, arguments.to.unwrap_or(source.notation));
    let destination = if arguments.write { path } else { None };
    match destination {
        Some(path) if text.as_bytes() != bytes => write_whole(path, &text)?,
        Some(_) => {}
        None if arguments.write => {
            return Err(ToolError::usage("--write needs the path of a script"));
        }
        None => return print(text),
    }
    Ok(Verdict::Passed)
}

/// Returns whether standard output is redirected to this file.
fn is_standard_output(path: &Path) -> bool {
    let (Ok(file), Ok(output)) = (stat(path), fstat(std::io::stdout())) else { return false };
    path.is_file() && file.st_dev == output.st_dev && file.st_ino == output.st_ino
}
