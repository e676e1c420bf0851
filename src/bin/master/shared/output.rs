//! Writes to standard output and standard error, and finds out where they lead.

use std::io::{self, Write as _};

use rustix::fs::{FileType, Stat, fstat};
use splitbrain_console::colour::standard_error;
use splitbrain_console::fitted;
use splitbrain_core::base::{SystemError, ToolError, Verdict};

/// Prints the result of a subcommand, as [`print_for_reader`] does.
pub fn print(text: impl AsRef<[u8]>) -> Result<Verdict, ToolError> {
    print_for_reader(text).map(|()| Verdict::Passed)
}

/// Prints a string on standard output. A reader such as `head` may close the output early, which is not an error.
pub fn print_for_reader(text: impl AsRef<[u8]>) -> Result<(), ToolError> {
    let mut out = io::stdout().lock();
    match out.write_all(text.as_ref()).and_then(|()| out.flush()) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
            Err(SystemError::while_trying(|| "write to standard output".to_owned())(error).into())
        }
        Ok(()) | Err(_) => Ok(()),
    }
}

/// Prints a line on standard error. A closed standard error is ignored.
pub fn tell(text: impl std::fmt::Display) {
    let _ = writeln!(standard_error(), "{text}");
}

/// Breaks a report between words, if standard output is a terminal.
pub fn prose(text: &str) -> String {
    fitted(text, &io::stdout())
}

/// Returns whether standard output is redirected to this regular file.
pub fn is_standard_output(file: &Stat) -> bool {
    FileType::from_raw_mode(file.st_mode) == FileType::RegularFile
        && fstat(io::stdout()).is_ok_and(|output| (file.st_dev, file.st_ino) == (output.st_dev, output.st_ino))
}

/// Returns whether standard output and standard error go to the same file or pipe, as after `2>&1`.
pub fn are_outputs_merged() -> bool {
    let (Ok(output), Ok(errors)) = (fstat(io::stdout()), fstat(io::stderr())) else { return false };
    // Pipes have no identity on some systems.
    output.st_ino != 0 && (output.st_dev, output.st_ino) == (errors.st_dev, errors.st_ino)
}
