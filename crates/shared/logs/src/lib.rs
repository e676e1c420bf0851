//! Finds the cause of a failure in the output of a user's program: exceptions, panics, reports of sanitizers,
//! certificate errors, and scripts that could not be loaded.
//!
//! This output is free text, so all of these functions are heuristics.

mod cached_tests;
mod certificate_errors;
mod failure_template;
mod last_lines;
mod sanitizers;
mod startup_errors;
mod traceback;

pub use cached_tests::has_cached_go_test;
pub use certificate_errors::{file_has_validity_error, has_validity_error};
pub use failure_template::{failure_template, telling_lines};
pub use last_lines::{error_above_stack, error_above_usage, error_line, expand_tabs, last_error, last_output};
pub use sanitizers::{SanitizerReport, is_shadow_legend, sanitizer_reports, scan_for_sanitizer_reports};
pub use startup_errors::has_startup_error;
pub use traceback::{exception_in, exception_in_file, exception_in_file_after, running_frame_in};
