//! Remembers which servers random roles have chosen, and notices a choice that a reader would confuse with an earlier one.
//!
//! Each command chooses its servers again. So after `isolate follower`, `expect store follower …` may check a server that
//! was never isolated, and a `majority` may overlap the `minority` of another line.
//!
//! Deliberately missing: a role that keeps its servers. Scripts mean both: after `crash follower`, a check of `follower`
//! may be about the victim or about a survivor, and `crash random` in a loop must hit different servers. Only `let` says
//! which is meant. A wrong guess here costs a warning, whereas a wrong choice would check the wrong server silently.

use splitbrain_core::base::NodeName;
use splitbrain_script::Role;

/// The servers that one command has chosen for one role.
#[derive(Clone, Debug)]
pub struct RoleChoice {
    pub role: Role,
    pub servers: Vec<NodeName>,
    pub line: usize,
    pub purpose: ChoicePurpose,
}

/// What a command does with the servers that it chooses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ChoicePurpose {
    /// It injects or clears a fault. This is the name of the command.
    Fault(&'static str),
    /// It types a line, whose response a later check reads.
    Input,
    /// It is a `let` with this name.
    Name(String),
    /// It is a check.
    Check,
    /// It prints, sends requests or runs a program.
    Other,
}

/// What the comparison of choices must know about a server now.
#[derive(Clone, Copy, Debug)]
pub struct ServerCondition {
    pub is_running: bool,
    pub is_cut_off: bool,
}

/// How a new choice contradicts an earlier one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Contradiction {
    /// One role stands for other servers than before.
    OtherServers,
    /// A majority and a minority share a server.
    Overlap,
}

/// The choices to which later commands may seem to refer: the last one of each role and purpose.
#[derive(Debug, Default)]
pub struct RoleChoices(Vec<RoleChoice>);

impl RoleChoices {
    /// Forgets the choice behind a name that gets a new meaning.
    pub fn forget_name(&mut self, name: &str) {
        self.0.retain(|choice| !matches!(&choice.purpose, ChoicePurpose::Name(known) if known == name));
    }

    /// Remembers a choice.
    pub fn add(&mut self, new: RoleChoice) {
        if matches!(new.purpose, ChoicePurpose::Check | ChoicePurpose::Other) {
            return;
        }
        self.0.retain(|old| old.role != new.role || old.purpose != new.purpose);
        self.0.push(new);
    }

    /// Returns the latest related choice, if the new one contradicts it.
    pub fn contradiction(
        &self,
        new: &RoleChoice,
        condition: impl Fn(NodeName) -> ServerCondition,
    ) -> Option<(&RoleChoice, Contradiction)> {
        let old = self.0.iter().rfind(|old| seem_related(old, new, &condition))?;
        if old.role == new.role {
            return if old.servers == new.servers { None } else { Some((old, Contradiction::OtherServers)) };
        }
        let overlaps = old.servers.iter().any(|server| new.servers.contains(server));
        if overlaps { Some((old, Contradiction::Overlap)) } else { None }
    }
}

/// Returns whether a role stands for a part of the servers that is chosen at random.
pub fn is_random(role: Role) -> bool {
    match role {
        Role::Random | Role::Follower | Role::Majority | Role::Minority => true,
        Role::All | Role::Leader | Role::Followers => false,
    }
}

fn is_side(role: Role) -> bool {
    matches!(role, Role::Majority | Role::Minority)
}

/// Returns whether a reader would take two choices to be about the same server, or the same division of the servers.
fn seem_related(old: &RoleChoice, new: &RoleChoice, condition: impl Fn(NodeName) -> ServerCondition) -> bool {
    use ChoicePurpose::{Check, Fault, Input, Name, Other};
    let are_sides = is_side(old.role) && is_side(new.role);
    if old.role != new.role && !are_sides {
        return false;
    }
    let all_run = |choice: &RoleChoice| choice.servers.iter().all(|server| condition(*server).is_running);
    let is_affected = |server: &NodeName| !condition(*server).is_running || condition(*server).is_cut_off;
    let is_fault_active = old.servers.iter().any(is_affected);
    match (&old.purpose, &new.purpose) {
        // Also after the fault is cleared: the usual check is that its victim has caught up.
        (Fault(_) | Input, Check) => true,
        (Fault(_), Other | Input) => old.role != Role::Random && all_run(old),
        // Once the servers of a name or a fault are down, the role can only mean other ones.
        (Name(_), Check) => all_run(old),
        // A fault below the `let` is from the previous round of a loop.
        (Fault(_), Name(_)) => old.line < new.line && all_run(old),
        (Name(_), Name(_)) => old.role != new.role,
        // Several faults of single servers are meant to hit different ones, and `restart` cannot choose freely.
        (Name(_), Fault(_)) => are_sides && all_run(new),
        (Fault(earlier), Fault(later)) => {
            let repeats_fault = earlier == later && (old.role == new.role || *later == "partition");
            are_sides && !repeats_fault && is_fault_active && all_run(new)
        }
        (Name(_), Other | Input) => are_sides && all_run(old),
        (Input, Fault(_) | Input | Name(_) | Other) | (Check | Other, _) => false,
    }
}
