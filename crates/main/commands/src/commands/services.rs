//! `services`: restricts which built-in services the servers may use.

use splitbrain_core::base::NodeName;
use splitbrain_script::{Choice, Choices, CommandInfo, Diagnostic, List, SourceSpan, arguments};

use crate::command::{Command, Statement};
use crate::state::Experiment;
use splitbrain_orchestrator::RunError;

arguments! {
    /// `services NAME...`
    pub struct AllowServices { name: List<AllowedService, ' '> }
}

/// An argument of `services`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AllowedService {
    One(NodeName),
    All,
    None,
}

impl Choices for AllowedService {
    type Chosen = Self;

    fn choices() -> Vec<Choice<Self>> {
        let services = NodeName::services().filter_map(|name| Some(Choice::word(name.service()?, Self::One(name))));
        services.chain([Choice::word("all", Self::All), Choice::word("none", Self::None)]).collect()
    }
}

impl Command for AllowServices {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "services",
            summary: "Set which Maelstrom services (built-in key-value stores and a timestamp oracle) the servers may \
                      use from now on.",
            details: "NAME is lin-kv, seq-kv, lww-kv, lin-tso, `all` or `none`. If a server sends a message to a \
                      service that is not allowed, the run ends with exit code 3. Without this command, all services \
                      are allowed, but `master grade` gives no points for using one that implements the tested workload.",
            example: "services seq-kv",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, _statement: &Statement) -> Result<(), RunError> {
        let is_allowed =
            |service| self.name == [AllowedService::All] || self.name.contains(&AllowedService::One(service));
        experiment
            .cluster_mut()
            .forbid_services(NodeName::services().filter(|service| !is_allowed(*service)).collect());
        Ok(())
    }

    fn argument_error(&self, place: SourceSpan) -> Option<Diagnostic> {
        let is_mixed = self.name.len() > 1 && self.name.iter().any(|name| !matches!(name, AllowedService::One(_)));
        if !is_mixed {
            return None;
        }
        Some(
            Diagnostic::new("`all` and `none` cannot be combined with other names", place)
                .label("these contradict each other")
                .help("write `services all`, `services none`, or only the names of the allowed services"),
        )
    }
}
