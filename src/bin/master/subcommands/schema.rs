//! `master schema`: prints a JSON Schema for scripts in YAML.

use splitbrain_commands::TABLE;
use splitbrain_core::base::{ToolError, Verdict};

use crate::shared::output::print;

/// Prints the schema.
pub fn schema() -> Result<Verdict, ToolError> {
    print(format!("{:#}\n", splitbrain_script::schema(&TABLE)))
}
