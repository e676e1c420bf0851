//! Keeps a program that has neither a supervisor nor namespaces from changing the host's files, with Landlock.
//!
//! Deliberately missing: protection on a kernel without it; see `project_copy.rs`. `attribute_limits.rs` has what
//! Landlock cannot deny.

use std::io;

use landlock::{ABI, AccessFs, Ruleset, RulesetAttr as _, RulesetCreatedAttr as _, RulesetError, path_beneath_rules};

use crate::config::RawPath;

/// Version 2 lets a program move files between directories, and version 3 covers `truncate`.
const VERSION: ABI = ABI::V3;

/// Denies this process, and all that it starts, every change that is not below one of these paths.
pub(super) fn limit_writes(writable: &[RawPath]) -> io::Result<()> {
    let restrict = || -> Result<(), RulesetError> {
        let changes = AccessFs::from_write(VERSION);
        let ruleset = Ruleset::default().handle_access(changes)?.create()?;
        ruleset.add_rules(path_beneath_rules(writable, changes))?.restrict_self().map(drop)
    };
    restrict().map_err(io::Error::other)
}
