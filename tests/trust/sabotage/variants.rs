//! Generates the variant with a given number: a subject, changes to its script, and a subcommand.

use splitbrain_core::base::{Draw, Rng};

use super::changes::{CHANGES, Script};
use super::subcommands::Subcommand;
use super::subjects::{Program, SUBJECTS, Subject};

pub struct Variant {
    /// 0 for an unchanged subject.
    pub number: u64,
    pub subject: &'static Subject,
    pub subcommand: Subcommand,
    pub script: Script,
    /// The names of the changes that the script has.
    pub changes: Vec<&'static str>,
}

impl Variant {
    pub fn numbered(number: u64) -> Self {
        let mut rng = Rng::new(Draw::of(number).named("sabotage"));
        let subjects: Vec<_> = SUBJECTS.iter().map(|subject| (weight(subject), subject)).collect();
        let subject = rng.weighted(&subjects);
        let subcommand = Subcommand::choose(subject, &mut rng);
        let mut script = Script::of(subject, subcommand);
        let mut changes = Vec::new();
        for change in CHANGES {
            if rng.one_in(change.one_in) {
                (change.apply)(&mut script, &mut rng);
                changes.push(change.name);
            }
        }
        Self { number, subject, subcommand, script, changes }
    }

    pub fn unchanged(subject: &'static Subject) -> Self {
        let subcommand = Subcommand::plain(subject);
        Self { number: 0, subject, subcommand, script: Script::of(subject, subcommand), changes: Vec::new() }
    }
}

/// Prefers subjects that are cheap to run: planted bugs need no process, and lockstep needs no supervisor.
fn weight(subject: &Subject) -> u64 {
    match subject.program {
        Program::Planted { .. } => 4,
        Program::Lockstep => 2,
        Program::Maelstrom | Program::Console => 1,
    }
}
