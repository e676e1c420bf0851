//! `master schema`: prints a JSON Schema for scripts in YAML.

use splitbrain_core::base::{ToolError, Verdict};
use splitbrain_sim::experiment::TABLE;

use crate::common::print;

/// Prints the schema.
pub fn schema() -> Result<Verdict, ToolError> {
    print(format!("{:#}\n", splitbrain_script::schema(&TABLE)))
}
