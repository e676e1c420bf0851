//! Turns the option `--accept` into the mode for golden files.

use splitbrain_core::base::ToolError;
use splitbrain_golden::Mode;

/// Returns whether golden files are written (`--accept`) or compared.
pub fn mode(accept: bool) -> Result<Mode, ToolError> {
    if accept { Mode::accept().map_err(ToolError::usage) } else { Ok(Mode::Compare) }
}
