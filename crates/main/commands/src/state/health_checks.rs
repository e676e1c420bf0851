//! The health checks of a script, and how they have last ended.

use splitbrain_core::base::{NodeName, Span};

use crate::state::CommandName;

/// The health checks of a script.
#[derive(Default)]
pub struct HealthChecks {
    checks: Vec<HealthCheck>,
    has_failed: bool,
}

/// A command that succeeds if the servers serve.
#[derive(Clone)]
pub struct HealthCheck {
    pub node: NodeName,
    pub words: Vec<String>,
    pub limit: Span,
    /// The line that has added it.
    pub origin: Option<CommandName>,
}

impl HealthChecks {
    pub fn add(&mut self, check: HealthCheck) {
        self.checks.push(check);
    }

    pub fn all(&self) -> &[HealthCheck] {
        &self.checks
    }

    /// Notes how a check has ended that a `probe` has repeated.
    pub fn note_repetition(&mut self, has_passed: bool) {
        self.has_failed = !has_passed;
    }

    /// Returns whether a check has failed in the last `probe`.
    pub fn has_failed(&self) -> bool {
        self.has_failed
    }
}
